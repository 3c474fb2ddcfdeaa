#!/bin/sh
# Changes one bit of a value on one member. The pages of etcd's store have no checksum, so only a
# comparison of the members detects it.
. ./etcd.sh
database=$data_dir/member/snap/db

# The two texts differ in the lowest bit of their first letter: q = 0x71, p = 0x70.
rest=uorate-drill-canary-0123456789abcdefghijklmnopqrstuvwxyz

inject() {
  ctl "$LOCAL" put quorate-drill/canary "q$rest" > /dev/null || return 1
  sleep 0.3
  etcd_down || return 1
  : > flipped
  LC_ALL=C grep -abo "q$rest" "$database" | cut -d: -f1 | while read -r offset; do
    printf p | dd of="$database" bs=1 seek="$offset" conv=notrunc 2>/dev/null &&
      echo "$offset" >> flipped
  done

  sync -d "$database"
  etcd_up
  [ -s flipped ]
}

effect() {
  [ -s flipped ] || { echo 'not started'; return 1; }
  offset=$(tail -n 1 flipped)
  [ "$(dd if="$database" bs=1 skip="$offset" count=1 2>/dev/null)" = p ] || {
    echo 'the bit is not flipped'
    return 1
  }
  ! etcd_ready || { echo 'the member still serves: it has not detected the difference'; return 1; }
  echo "bit 0 of byte $offset of snap/db is flipped; the member refuses to serve"
}

undo() {
  [ -e flipped ] || { etcd_up_again; return 0; }
  if [ ! -e removed ]; then
    etcd_down
    rm -rf "$data_dir/member"
    : > removed
  fi

  replace_member || return 1
  ctl "$OTHERS" del quorate-drill/canary > /dev/null
  rm -f flipped removed
}

undone() { member_serves; }

"$1"
