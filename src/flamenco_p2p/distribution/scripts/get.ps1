# Installs flamenco-p2p for this user from a farm, and starts its node, now and at each login.
# For an administrator, it opens the firewall; without a desktop, it starts with the machine.
& {
    $ErrorActionPreference = 'Stop'
    $ProgressPreference = 'SilentlyContinue'
    $farm = @FARM@
    $programs = "$env:LOCALAPPDATA\flamenco-p2p\program"
    $place = "$programs\current" # as the add-on has it
    $scratch = "$programs\unpacking-$(Get-Random)"
    Write-Host "Copying flamenco-p2p from $farm. The first copy can take a minute."
    New-Item -ItemType Directory $scratch | Out-Null # it fails if the name is taken
    try {
        New-Item -ItemType File "$scratch\.made-by-flamenco-p2p" -Value (Split-Path -Leaf $scratch) | Out-Null
        $new = (New-Item -ItemType Directory -Force "$scratch\new").FullName
        Invoke-WebRequest -UseBasicParsing "$farm/get/windows-x64" -OutFile "$new.zip"
        # Expand-Archive would draw its progress bar, which is slow, and can fail over SSH.
        Add-Type -AssemblyName System.IO.Compression.FileSystem
        [IO.Compression.ZipFile]::ExtractToDirectory("$new.zip", $new)
        $unpacked = "$new\flamenco-p2p\python"
        # The node offers the zip to other machines, and the add-on repairs the program from it.
        $version = & "$unpacked\python.exe" -P -c 'import flamenco_p2p; print(flamenco_p2p.__version__)'
        Move-Item -Force -LiteralPath "$new.zip" -Destination "$new\flamenco-p2p-$version-windows-x64.zip"
        & "$unpacked\python.exe" -P -m flamenco_p2p.cli install-unpacked $new $place
        if ($LASTEXITCODE -notin 0, 3) { return } # 3: a newer version stays, and is started
    } finally {
        Remove-Item -Recurse -Force -LiteralPath $scratch -ErrorAction SilentlyContinue
    }
    $python = "$place\flamenco-p2p\python\python.exe"
    # Only an administrator can change the rules. Without a desktop, Windows cannot ask for them.
    netsh advfirewall firewall delete rule name=all dir=in "program=$python" | Out-Null
    netsh advfirewall firewall add rule name=flamenco-p2p dir=in action=allow profile=any "program=$python" | Out-Null
    $isAdministrator = $LASTEXITCODE -eq 0
    & $python -P -m flamenco_p2p.cli start --join @HOST@
    if ($LASTEXITCODE -ne 0) { return }
    if ($isAdministrator) {
        Write-Host "The firewall lets other machines in. Started from here, the node and everybody's jobs have an administrator's rights."
    }
    # Only a node that starts at login has the desktop's graphics card and network drives.
    $hasDesktop = [Environment]::UserInteractive -and -not $env:SSH_CONNECTION
    if ($isAdministrator -and -not $hasDesktop) {
        & $python -P -m flamenco_p2p.cli autostart on --boot
        if ($LASTEXITCODE -eq 0) { return }
    }
    & $python -P -m flamenco_p2p.cli autostart on
    if (-not ($isAdministrator -or $hasDesktop)) {
        Write-Host "To start the node without a login, and to open the firewall, paste the line as an administrator."
    }
}
