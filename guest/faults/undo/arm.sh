#!/bin/sh
# Starts the timer that reverts a fault. It runs on the machine, so it works even if quorate is dead
# and nobody can log in. The timer ends when the machine restarts, but the etcd data stays damaged.
# So faults are also reverted when the machine starts.
: "${dir:?}" "${unit:?}" "${after_ms:?}"

chmod 700 "${dir%/*}" "$dir"
units=/etc/systemd/system
mkdir -p $units/multi-user.target.wants && cat > $units/quorate-undo.service <<END || exit 1
[Unit]
Description=Revert faults that a quorate drill left on this machine
After=network-online.target kubelet.service etcd.service

[Service]
ExecStart=/bin/sh -c 'for end in ${dir%/*}/*/end.sh; do sh "\$\$end"; done'
END
ln -sf ../quorate-undo.service $units/multi-user.target.wants/quorate-undo.service || exit 1
exec systemd-run --quiet --collect --unit="$unit" --on-active="${after_ms}ms" \
  --timer-property=AccuracySec=20ms /bin/sh "$dir/end.sh"
