# Installs flamenco-p2p for this user from a farm, and starts its node, now and at each login.
& {
    $ErrorActionPreference = 'Stop'
    $ProgressPreference = 'SilentlyContinue'
    $farm = @FARM@
    $programs = "$env:LOCALAPPDATA\flamenco-p2p\program"
    $place = "$programs\current" # as the add-on has it
    $scratch = "$programs\unpacking-$PID"
    Write-Host "Copying flamenco-p2p from $farm. The first copy can take a minute."
    try {
        $new = (New-Item -ItemType Directory -Force "$scratch\new").FullName
        Invoke-WebRequest -UseBasicParsing "$farm/get/windows-x64" -OutFile "$new.zip"
        Expand-Archive -Force -LiteralPath "$new.zip" -DestinationPath $new
        $unpacked = "$new\flamenco-p2p\python"
        if (Test-Path -LiteralPath "$unpacked\packages\flamenco_p2p\distribution\installer.py") {
            # Add-ons read the version from the zip, and would replace a program without one.
            $version = & "$unpacked\python.exe" -P -c 'import flamenco_p2p; print(flamenco_p2p.__version__)'
            Move-Item -Force -LiteralPath "$new.zip" -Destination "$new\flamenco-p2p-$version-windows-x64.zip"
            & "$unpacked\python.exe" -P -m flamenco_p2p.cli install-unpacked $new $place
            if ($LASTEXITCODE -notin 0, 3) { return } # 3: a newer version stays, and is started
        } elseif (-not (Test-Path -LiteralPath $place)) {
            Write-Host "The farm has only an older version for Windows. Update its machines at $farm, then try again."
            return
        }
    } finally {
        Remove-Item -Recurse -Force -LiteralPath $scratch -ErrorAction SilentlyContinue
    }
    $python = "$place\flamenco-p2p\python\python.exe"
    & $python -P -m flamenco_p2p.cli start --join @HOST@
    if ($LASTEXITCODE -eq 0) { & $python -P -m flamenco_p2p.cli autostart on }
}
