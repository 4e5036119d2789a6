; Installs the folder PROGRAM for one user. Only the firewall rule needs an administrator.
Target amd64-unicode
!include "FileFunc.nsh"
!include "LogicLib.nsh"
!include "MUI2.nsh"
!include "WordFunc.nsh"

Name "flamenco-p2p"
OutFile "${OUT}"
RequestExecutionLevel user
InstallDir "$LOCALAPPDATA\Programs\flamenco-p2p"
SetCompressor ${COMPRESSOR}
SetDateSave off
VIProductVersion "${VERSION}.0"
VIAddVersionKey "ProductName" "flamenco-p2p"
VIAddVersionKey "FileDescription" "Render farm for Blender"
VIAddVersionKey "FileVersion" "${VERSION}"
VIAddVersionKey "LegalCopyright" "GPL-3.0-or-later"

!define MUI_ICON "${PROGRAM}/icon.ico"
!define MUI_UNICON "${PROGRAM}/icon.ico"
!define MUI_FINISHPAGE_RUN "$INSTDIR\Render Farm.exe"
!define MUI_FINISHPAGE_RUN_TEXT "Start the render farm"
!insertmacro MUI_PAGE_INSTFILES
!insertmacro MUI_PAGE_FINISH
!insertmacro MUI_UNPAGE_CONFIRM
!insertmacro MUI_UNPAGE_INSTFILES
!insertmacro MUI_LANGUAGE "English"

; The program installs itself from this folder.
Var Unpacked
; The file by which the program knows its folders; see common/machine/own_folders.py.
!define MARK ".made-by-flamenco-p2p"
!define UNINSTALL "Software\Microsoft\Windows\CurrentVersion\Uninstall\flamenco-p2p"
; This folder is on every user's PATH.
!define COMMAND "$LOCALAPPDATA\Microsoft\WindowsApps\flamenco-p2p.cmd"

!macro RemoveProgram
  nsExec::Exec '"$INSTDIR\flamenco-p2p.exe" stop'
  Pop $0
  StrCpy $1 20 ; half seconds to wait for a program that is ending
  again:
  ClearErrors
  Delete "$INSTDIR\python\python.exe"
  IfErrors 0 gone
  IntOp $1 $1 - 1
  Sleep 500
  IntCmp $1 0 0 0 again
  MessageBox MB_RETRYCANCEL|MB_ICONEXCLAMATION \
    "flamenco-p2p is running. Press Quit on its page, or close its window. Then click Retry." /SD IDCANCEL IDRETRY again
  Abort "flamenco-p2p is running."
  gone:
!macroend

; Deletes a scratch folder of an installer, and no other folder of its name.
!macro DeleteMarked FOLDER
  ${If} ${FileExists} "${FOLDER}\${MARK}"
    RMDir /r "${FOLDER}"
  ${EndIf}
!macroend

; Sets $R2 to 1 if the folder $R1 in $INSTDIR is a link or lies behind one, else to 0.
Function un.IsBehindLink
  StrCpy $R2 0
  StrCpy $R3 $R1
  ${DoWhile} $R3 != ""
    System::Call 'kernel32::GetFileAttributesW(w "$INSTDIR\$R3") i .R4'
    ${If} $R4 <> -1
      IntOp $R4 $R4 & 0x400 ; FILE_ATTRIBUTE_REPARSE_POINT
      ${IfThen} $R4 <> 0 ${|} StrCpy $R2 1 ${|}
    ${EndIf}
    ${GetParent} $R3 $R3
  ${Loop}
FunctionEnd

; Deletes the bytecode in the folder $R1 of $INSTDIR, and the folders that are empty then.
Function un.TidyFolder
  ${IfThen} $R2 = 1 ${|} Return ${|}
  StrCpy $R5 $R1
  StrCpy $R1 "$R1\__pycache__"
  Call un.IsBehindLink
  ${If} $R2 = 0
    Delete "$INSTDIR\$R1\*.pyc*"
    RMDir "$INSTDIR\$R1"
  ${EndIf}
  ${DoWhile} $R5 != ""
    RMDir "$INSTDIR\$R5"
    ${GetParent} $R5 $R5
  ${Loop}
FunctionEnd

; Deletes the files that the installer has listed. The folder may have people's files, too.
Function un.DeleteListedFiles
  ClearErrors
  FileOpen $R9 "$INSTDIR\${MARK}" r
  ${IfThen} ${Errors} ${|} Return ${|}
  FileRead $R9 $R0 ; the folder's name
  StrCpy $R1 ""
  StrCpy $R2 0
  SetDetailsPrint none
  ${Do}
    FileRead $R9 $R0
    ${IfThen} $R0 == "" ${|} ${ExitDo} ${|}
    StrCpy $R0 $R0 -1 ; without the line's end
    ${WordReplace} $R0 "/" "\" "+" $R0
    ${GetParent} $R0 $R8
    ${If} $R8 != $R1
      Call un.TidyFolder
      StrCpy $R1 $R8
      Call un.IsBehindLink
    ${EndIf}
    ${If} $R2 = 0
    ${AndIf} $R0 != "${MARK}"
      Delete "$INSTDIR\$R0"
    ${EndIf}
  ${Loop}
  Call un.TidyFolder
  SetDetailsPrint both
  FileClose $R9
  Delete "$INSTDIR\${MARK}"
FunctionEnd

Section
  StrCpy $Unpacked "$INSTDIR.unpacked"
  ${Do}
    !insertmacro DeleteMarked "$Unpacked"
    ${IfNot} ${FileExists} "$Unpacked"
      ${ExitDo}
    ${EndIf}
    StrCpy $Unpacked "$Unpacked-new"
  ${Loop}
  SetOutPath "$Unpacked"
  FileOpen $0 "$Unpacked\${MARK}" w
  FileClose $0
  File /r "${PROGRAM}/*.*"
  WriteUninstaller "$Unpacked\uninstall.exe"
  CopyFiles /SILENT "$EXEPATH" "$Unpacked\${NAME}" ; offered to other machines at /get
  SetOutPath "$TEMP" ; a working folder cannot be deleted
  StrCpy $2 ""
  ClearErrors
  ${GetOptions} "$CMDLINE" "/ALLOWOLDER" $0
  IfErrors install
  older:
  StrCpy $2 "--allow-older"
  install:
  DetailPrint "Installing. This can take a minute."
  nsExec::ExecToStack '"$Unpacked\python\python.exe" -P -m flamenco_p2p.cli install-unpacked $2 \
    "$Unpacked" "$INSTDIR"'
  Pop $0 ; the exit status
  Pop $1 ; the message
  StrCmp $0 "0" installed
  StrCmp $0 "2" failed
  StrCmp $0 "3" 0 blocked
  MessageBox MB_YESNO|MB_ICONQUESTION|MB_DEFBUTTON2 \
    "$1$\nReplace it with the older ${VERSION}? That may not be able to open the farm's data." \
    /SD IDNO IDYES older
  Goto cancel
  blocked:
  StrCpy $1 "flamenco-p2p does not start. Check whether a virus scanner or Smart App Control blocks it."
  failed:
  MessageBox MB_RETRYCANCEL|MB_ICONEXCLAMATION "$1" /SD IDCANCEL IDRETRY install
  cancel:
  !insertmacro DeleteMarked "$Unpacked"
  Abort "$1"
  installed:
  !insertmacro DeleteMarked "$Unpacked"
  SetOutPath "$INSTDIR" ; the shortcut's working folder
  CreateShortCut "$SMPROGRAMS\Render Farm.lnk" "$INSTDIR\Render Farm.exe" "" "$INSTDIR\icon.ico"
  CreateDirectory "$LOCALAPPDATA\Microsoft\WindowsApps"
  FileOpen $0 "${COMMAND}" w
  ; cmd reads the file in another encoding than this writes it, so it must not contain the user's name.
  ${WordReplace} "$INSTDIR" "$LOCALAPPDATA" "%LOCALAPPDATA%" "+1" $1
  FileWrite $0 '@"$1\flamenco-p2p.exe" %*$\r$\n'
  FileClose $0
  WriteRegStr HKCU "${UNINSTALL}" "DisplayName" "flamenco-p2p"
  WriteRegStr HKCU "${UNINSTALL}" "DisplayVersion" "${VERSION}"
  WriteRegStr HKCU "${UNINSTALL}" "DisplayIcon" "$INSTDIR\icon.ico"
  WriteRegStr HKCU "${UNINSTALL}" "UninstallString" '"$INSTDIR\uninstall.exe"'
  ; Other machines of the farm connect to this one. Without the rule, panel and page offer it.
  ; Windows calls most home networks public; the node itself closes on foreign ones.
  ExecShellWait "runas" "netsh" 'advfirewall firewall add rule name="flamenco-p2p" dir=in \
    action=allow profile=any program="$INSTDIR\python\python.exe"' SW_HIDE
SectionEnd

Section "Uninstall"
  SetOutPath "$TEMP" ; a working folder cannot be deleted
  ; The program leaves the farm and deletes its data; then it runs this uninstaller silently.
  IfSilent remove
  nsExec::Exec '"$INSTDIR\flamenco-p2p.exe" uninstall --yes'
  Pop $0
  StrCmp $0 "0" done
  MessageBox MB_YESNO|MB_ICONEXCLAMATION|MB_DEFBUTTON2 \
    "This machine could not leave its farm, which may still need frames from it. The command \
    'flamenco-p2p uninstall' says why.$\n$\nRemove the program anyway, and keep its data?" IDYES remove
  Abort "flamenco-p2p stays installed."
  remove:
  !insertmacro RemoveProgram
  ExecShellWait "runas" "netsh" 'advfirewall firewall delete rule name="flamenco-p2p"' SW_HIDE
  DeleteRegKey HKCU "${UNINSTALL}"
  DeleteRegValue HKCU "Software\Microsoft\Windows\CurrentVersion\Run" "flamenco-p2p"
  Delete "$SMSTARTUP\flamenco-p2p.cmd"
  Delete "${COMMAND}"
  Delete "$SMPROGRAMS\Render Farm.lnk"
  Call un.DeleteListedFiles
  RMDir "$INSTDIR"
  !insertmacro DeleteMarked "$INSTDIR.new" ; an interrupted installation leaves these two
  !insertmacro DeleteMarked "$INSTDIR.unpacked"
  done:
SectionEnd
