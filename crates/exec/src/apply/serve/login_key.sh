# Makes the key for the logins to the nodes, unless it exists. Its public part comes last.
(
    set -eu
    cd @SETTINGS@
    [ ! -s login-key ] || [ ! -s login-key.pub ] || exit 0
    rm -f login-key.pub .login .login.pub
    ssh-keygen -q -t ed25519 -N '' -C skep-serve-login -f .login
    chgrp skep-serve .login .login.pub
    chmod 640 .login .login.pub
    sync -d .login .login.pub
    mv .login login-key
    mv .login.pub login-key.pub
)
