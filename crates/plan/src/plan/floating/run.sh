# Written by skep. `test` succeeds if keepalived accepts its whole configuration, and `run` becomes keepalived.

configuration=/etc/skep-floating/keepalived.conf
refusal=/run/skep-floating.refused

# A keepalived that distrusts its check starts without it, and takes the address although no service answers.
test_configuration() {
    if printed=$(keepalived --config-test --use-file $configuration 2>&1); then
        rm -f $refusal
    else
        echo "$printed" | tee $refusal >&2
        return 1
    fi
}

# keepalived stays silent on an interface that was made again, as a USB adapter is at a reset. systemd starts it again.
end_with_new_interface() {
    known=$'\n'$(ip -o link)
    ip -o monitor link | while IFS=':@ ' read -r index name _; do
        [[ $index == Deleted || $known == *$'\n'"$index: $name"[:@]* ]] && continue
        grep -qwF "interface $name" $configuration && kill $$
    done
}

if [ "$1" = test ]; then
    test_configuration
else
    end_with_new_interface &
    exec keepalived --dont-fork --vrrp --use-file $configuration --pid /run/skep-floating/main.pid --vrrp_pid /run/skep-floating/vrrp.pid
fi
