# Written by skep. Succeeds if a service answers on this node.
# usage: bash answers.sh ADDRESS PORT [NAME]   With NAME, a DNS server must know that name.

if [ $# = 2 ]; then
    exec 3<>"/dev/tcp/$1/$2" || exit 1
    # Docker's proxy accepts a connection also if its container refuses it, and then closes it at once.
    read -r -n 1 -t "${PATIENCE:-0.2}" <&3
    [ $? != 1 ]
    exit
fi

exec 3<>"/dev/udp/$1/$2" || exit 1
{
    printf 'sk\1\0\0\1\0\0\0\0\0\0'
    for label in ${3//./ }; do
        printf "\\x$(printf %02x ${#label})%s" "$label"
    done
    printf '\0\0\1\0\1'
} | dd bs=512 iflag=fullblock status=none >&3
# The last four bits of the fourth byte are 0 if the server knows the name.
[[ $(timeout 1 dd bs=512 count=1 status=none <&3 | od -An -tx1 -j3 -N1) == ' '?0 ]]
