#!/bin/sh
# Reads files and resolves host names for src/discover/read-files.ts. Changes nothing.
#   questions  one query per line: KIND, a tab, and a path with wildcards or a host name
#   limit      maximum number of bytes to read from a file
# Each response has three tab-separated fields: the query's number, the path or name, and a value.
: "${questions:?}" "${limit:?}"

tab=$(printf '\t')
number=0
respond() { printf '%s\t%s\t%s\n' "$number" "$1" "$2"; }

printf '%s\n' "$questions" | while IFS=$tab read -r kind pattern; do
  number=$((number + 1))
  if [ "$kind" = name ]; then
    respond "$pattern" \
      "$(timeout 5 getent ahostsv4 "$pattern" | cut -d' ' -f1 | sort -u | tr '\n' ' ')"
    continue
  fi

  IFS=$tab
  for path in $pattern; do
    [ -f "$path" ] || continue
    case $kind in
    text) respond "$path" "$(head -c "$((limit + 1))" "$path" | base64 -w0)" ;;
    certificates)
      respond "$path" \
        "$(head -c "$limit" "$path" | sed -n '/-BEGIN CERTIFICATE-/,/-END CERTIFICATE-/p' | base64 -w0)"
      ;;
    digest) respond "$path" "$(sha256sum <"$path" | cut -d' ' -f1)" ;;
    blocks) respond "$path" "$(grep -c -e '-BEGIN ' "$path")" ;;
    mode) respond "$path" "$(stat -Lc '%a %U' "$path")" ;;
    esac
  done
done
