#!/bin/sh
# A method of apt, written by skep for one step. It answers each request with a redirection to skep.
trap 'exit 0' INT TERM
# The run lock changes whenever the agent hears from skep. If skep sleeps, apt would wait for each file in turn. It
# gives up at once if a method ends.
(
    same=0 before=
    while sleep 5 && kill -0 $$; do
        now=$(cat @LOCK@)
        if [ "$now" = "$before" ]; then same=$((same + 1)); else same=0 before=$now; fi
        [ $same -lt 15 ] || { kill $$; break; }
    done
) >/dev/null 2>&1 &
printf '100 Capabilities\nVersion: 1.2\nPipeline: true\n\n'
uri=
while IFS= read -r line; do
    case $line in
    "URI: "*) uri=${line#URI: } ;;
    "")
        [ -z "$uri" ] ||
            printf '103 Redirect\nURI: %s\nNew-URI: skep://@PLACE@/%s/%s\n\n' "$uri" "${uri%%://*}" "${uri#*://}"
        uri=
        ;;
    esac
done
