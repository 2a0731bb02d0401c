# Runs a script on another host, with the login of `skep serve`. As root, ssh would refuse a key that a group can read.
cd @SETTINGS@ || exit
keys=@HOST_KEYS@
# The host may be off for good. Without its keys, no later run tries again.
trap 'rm -f "$keys"' EXIT
printf %s @SCRIPT@ | timeout 60 setpriv --reuid skep-serve --regid skep-serve --clear-groups \
    ssh -F /dev/null -i login-key -i key -o IdentitiesOnly=yes -o BatchMode=yes -o ConnectTimeout=10 -o StrictHostKeyChecking=yes \
    -o UserKnownHostsFile="$keys" -o UpdateHostKeys=no -l root -p @PORT@ -- @ADDRESS@ sh
