#!/bin/sh
# Answers questions about files and names (src/discover/read-files.ts). Changes nothing.
# questions: one for each line, as KIND, a tab, and a path with wildcards or a host name. limit: the most bytes to read of a file.
# An answer is the number of its question, the path or name, and a value, with tabs between them.
: "${questions:?}" "${limit:?}"
tab=$(printf '\t')
number=0
answer() { printf '%s\t%s\t%s\n' "$number" "$1" "$2"; }

printf '%s\n' "$questions" | while IFS=$tab read -r kind pattern; do
  number=$((number + 1))
  if [ "$kind" = name ]; then
    answer "$pattern" "$(timeout 5 getent ahostsv4 "$pattern" | cut -d' ' -f1 | sort -u | tr '\n' ' ')"
    continue
  fi
  IFS=$tab
  for path in $pattern; do
    [ -f "$path" ] || continue
    case $kind in
    text) answer "$path" "$(head -c "$((limit + 1))" "$path" | base64 -w0)" ;;
    certificates) answer "$path" "$(head -c "$limit" "$path" | sed -n '/-BEGIN CERTIFICATE-/,/-END CERTIFICATE-/p' | base64 -w0)" ;;
    digest) answer "$path" "$(sha256sum <"$path" | cut -d' ' -f1)" ;;
    blocks) answer "$path" "$(grep -c -e '-BEGIN ' "$path")" ;;
    mode) answer "$path" "$(stat -Lc '%a %U' "$path")" ;;
    esac
  done
done
