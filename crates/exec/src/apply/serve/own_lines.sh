# Sets `own` to the pattern for skep's lines in root's authorized keys. An older skep wrote the deploy key there. Once
# that line is replaced, any line with the deploy key is the user's.
own='^restrict[ ,].* skep-serve-login$'
grep -aqs "$own" ~root/.ssh/authorized_keys || own='^restrict\(,command="[^"]*/skep-agent look"\)\? [^ ]* [^ ]* skep-serve$'
