#!/bin/sh
# Written by quorate. Reads and writes backups in a bucket of Amazon S3 or a compatible server, for backup.sh.
#   backup-bucket names START   names of the backups that begin with START, sorted
#   backup-bucket put FILE      uploads a file under its own name. It exists only when it is complete. Needs 64 MiB beside the file
#   backup-bucket delete NAME
# Parameters:
#   FOLDER   s3://BUCKET/FOLDER
#   SERVER   file with address and credentials of the server, for curl. Its first line is `# ADDRESS`
: "${FOLDER:?}" "${SERVER:?}"
set -u
fail() { echo "$1" >&2; exit 1; }

[ -s "$SERVER" ] || fail 'there are no credentials on this machine; check spec.backup.credentialsFile and apply the cluster file'
read -r _ address < "$SERVER"
path=${FOLDER#s3://}
bucket=${path%%/*}
prefix=${path#"$bucket"}
prefix=${prefix#/}
prefix=${prefix:+${prefix%/}/}

setting() { sed -n "s/^$1 = \"\(.*\)\"\$/\1/p" "$SERVER" | sed 's/\\\(.\)/\1/g'; }
credentials=$(setting user)
region=$(setting aws-sigv4 | cut -d : -f 3)
token_header=$(setting header)
authority=${address#*://}
authority=${authority%%/*}
case ${address%%:*}:$authority in
  https:*:443 | http:*:80) host=${authority%:*} ;;
  *) host=$authority ;;
esac

# S3 accepts 5 GB at once, and 10,000 parts of at least 5 MiB.
part=$((64 * 1048576))

answer=$(mktemp) || exit 1
upload=
end() {
  # The server would keep the parts, and charge for them.
  [ -z "$upload" ] || (ask DELETE "$object?uploadId=$upload") 2> /dev/null
  rm -f "$answer" "$answer.headers" "${file:-$answer}.part" "${file:-$answer}.parts"
}
trap end EXIT
# dash runs the trap for EXIT only if the signals have traps too.
trap 'exit 143' HUP INT TERM

sha256() { sha256sum | cut -c1-64; }
from_hex() { tr a-f A-F | basenc --base16 --decode; }

# padded_key HEX MASK: the 64 bytes of a key for HMAC (RFC 2104). openssl would show the key in its
# arguments, whereas printf is a part of the shell.
padded_key() {
  for word in $(printf '%s%0128d' "$1" 0 | cut -c1-128 | sed 's/..../& /g'); do
    printf %04x $((0x$word ^ $2))
  done | from_hex
}

# hmac HEX TEXT
hmac() {
  {
    padded_key "$1" 0x5c5c
    { padded_key "$1" 0x3636; printf %s "$2"; } | sha256 | from_hex
  } | sha256
}

# signature DAY TEXT
signature() {
  secret=AWS4${credentials#*:}
  hex=$(printf %s "$secret" | od -An -v -tx1 | tr -d ' \n')
  [ ${#hex} -le 128 ] || hex=$(printf %s "$secret" | sha256)

  for text in "$1" "$region" s3 aws4_request "$2"; do hex=$(hmac "$hex" "$text"); done
  echo "$hex"
}

# signed_headers METHOD URL FILE HEADER: AWS Signature Version 4. curl before 7.88, as in Ubuntu
# 22.04 and RHEL 9, does not sign all that S3 requires.
signed_headers() {
  now=$(date -u +%Y%m%dT%H%M%SZ)
  scope=${now%T*}/$region/s3/aws4_request
  sum=$(sha256 < "$3")
  headers=$(
    printf '%s\n' "$4" "host: $host" "x-amz-content-sha256: $sum" "x-amz-date: $now" "$token_header" |
      sed '/^$/d; s/: /:/'
  )
  names=$(printf '%s\n' "$headers" | cut -d : -f 1 | paste -sd ';' -)

  target=/${2#*://*/}
  case $target in *\?*) query=${target#*\?} ;; *) query= ;; esac
  digest=$(
    printf '%s\n%s\n%s\n%s\n\n%s\n%s' "$1" "${target%%\?*}" "$query" "$headers" "$names" "$sum" | sha256
  )
  signed=$(signature "${now%T*}" "$(printf '%s\n' AWS4-HMAC-SHA256 "$now" "$scope" "$digest")")

  printf '%s\n' "$headers" | sed 's/:/: /'
  printf 'Authorization: AWS4-HMAC-SHA256 Credential=%s, SignedHeaders=%s, Signature=%s\n' \
    "${credentials%%:*}/$scope" "$names" "$signed"
}

curl_config() {
  grep -Ev '^(user|aws-sigv4|header) ' "$SERVER"
  signed_headers "$@" | sed 's/["\\]/\\&/g; s/.*/header = "&"/'
}

message() { grep -o '<Message>[^<]*' "$answer" | sed 's/.*>//' | grep .; }
# ask METHOD URL [FILE CONTENT-HEADER OPTION...]: writes the answer to the file $answer. The server
# compares the checksum of FILE with what it receives.
ask() {
  method=$1 url=$2 body=${3:-/dev/null} content_header=${4:-}
  shift $(($# > 2 ? 4 : 2))
  said=$(
    curl_config "$method" "$url" "$body" "$content_header" |
      curl --silent --show-error --config - --connect-timeout 10 --speed-limit 1000 --speed-time 60 \
        --retry 2 --retry-all-errors --output "$answer" --dump-header "$answer.headers" \
        --write-out ' %{http_code}' --request "$method" "$@" "$url" 2>&1
  ) || fail "$address: $(echo "$said" | sed -n 's/^curl: ([0-9]*) //p' | tail -n 1)"
  case $said in *2??) return ;; esac
  fail "$address: $(message || echo "status ${said##* }")"
}
# send FILE URL: a bucket with Object Lock accepts no data without its MD5.
send() { ask PUT "$2" "$1" "content-md5: $(md5sum < "$1" | cut -c1-32 | from_hex | base64)" --upload-file "$1"; }
# Parameters must be sorted and encoded, because they are signed as they are.
encode() { echo "$1" | sed 's|/|%2F|g; s/+/%2B/g; s/=/%3D/g'; }

# Ends uploads of this cluster's backups that began more than a day ago: their machine was killed or lost its power.
end_abandoned() {
  ask GET "$address/$bucket?prefix=$(encode "$prefix${name%-*-*}-")&uploads="
  # Servers write the elements in different orders.
  tr -d '\n' < "$answer" | sed 's/<Upload>/\n&/g' | LC_ALL=C awk -v limit="$(date -u -d '1 day ago' +%FT%T)" -v same="-${name##*-}" '
    function text(element, parts) { split($0, parts, "<" element ">"); sub(/<.*/, "", parts[2]); return parts[2] }
    /^<Upload>/ && text("Initiated") < limit && index(text("Key"), same) { print text("UploadId"), text("Key") }' > "$file.parts"
  while read -r id key; do
    ask DELETE "$address/$bucket/$key?uploadId=$(encode "$id")"
  done < "$file.parts"
}

put_parts() {
  # Without a content type, curl declares a form, which Amazon S3 rejects.
  ask POST "$object?uploads=" /dev/null 'content-type: application/octet-stream' --data ''
  upload=$(encode "$(grep -o '<UploadId>[^<]*' "$answer" | sed 's/.*>//')")
  [ -n "$upload" ] || fail "$address does not accept uploads in parts"
  echo '<CompleteMultipartUpload>' > "$file.parts"
  number=0
  while [ $((number * part)) -lt "$size" ]; do
    tail -c "+$((number * part + 1))" "$file" | head -c $part > "$file.part" || fail "cannot write $file.part"
    number=$((number + 1))
    send "$file.part" "$object?partNumber=$number&uploadId=$upload"
    tag=$(sed -n 's/^etag: *//Ip' "$answer.headers" | tail -n 1 | tr -d '\r')
    echo "<Part><PartNumber>$number</PartNumber><ETag>$tag</ETag></Part>" >> "$file.parts"
  done
  echo '</CompleteMultipartUpload>' >> "$file.parts"
  # The server can need minutes to join the parts. It answers with success before, and may still report an error.
  ask POST "$object?uploadId=$upload" "$file.parts" 'content-type: application/xml' --speed-time 600 --data-binary "@$file.parts"
  ! grep -q '<Error>' "$answer" || fail "$address: $(message)"
  upload=
}

case $1 in
  names)
    token=
    while :; do
      # The delimiter excludes files in subfolders.
      ask GET "$address/$bucket?${token:+continuation-token=$token&}delimiter=%2F&list-type=2&prefix=$(encode "$prefix$2")"
      grep -o '<Key>[^<]*' "$answer" | sed 's|.*[>/]||'
      token=$(encode "$(grep -o '<NextContinuationToken>[^<]*' "$answer" | sed 's/.*>//')")
      [ -n "$token" ] || break
    done
    ;;
  put)
    file=$2 name=${2##*/}
    object=$address/$bucket/$prefix$name
    # The credentials may not include the permission to list uploads.
    (end_abandoned) 2> /dev/null
    size=$(stat -c %s "$file") || exit 1
    if [ "$size" -gt $part ]; then put_parts; else send "$file" "$object"; fi
    ;;
  delete) ask DELETE "$address/$bucket/$prefix$2" ;;
esac
