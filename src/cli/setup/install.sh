#!/bin/sh
# Installs or updates the settings and units of one node. Run it as root on that node's machine.
# It starts nothing, and can be repeated. With --replace, the set-up's files prevail over edits on this machine.
# It keeps a copy of what it has installed, so that it can tell a change of the set-up from such an edit.
set -eu
node=@NODE@
setup=@SETUP@
settings=@SETTINGS@
units=@UNITS@
systemd_runtime=@SYSTEMD_RUNTIME@

cd "$(dirname "$0")"
umask 022
installed=$settings/.installed
replaced=$settings/replaced/$(date -u +%Y%m%dT%H%M%SZ)-$$
case "$*" in
  '') strict=true ;;
  --replace) strict=false ;;
  *) echo "usage: sh $0 [--replace]" >&2 && exit 2 ;;
esac
staged=$(mktemp -d)
trap 'rm -rf "$staged"' EXIT
mkdir "$staged/metad" "$staged/systemd"

refuse() {
  printf '%s, so nothing was installed%s\n' "$1" "${2:+. $2}" >&2
  exit 1
}

target_of() {
  case $1 in
    metad/*) echo "$settings/${1##*/}" ;;
    *) echo "$units/${1##*/}" ;;
  esac
}

# Release 0.8 recorded no id, but no two set-ups have a field key in common.
is_this_setup() {
  if [ -e "$installed/id" ]; then
    grep -qx "$setup" "$installed/id"
  else
    grep -qsxFf metad/field-keys "$settings/field-keys"
  fi
}

# Applies the change from the first file to the second one to the third. If $4 is true, a conflict fails.
merge_settings() {
  awk -F = -v strict="$4" '
    FILENAME == ARGV[1] { old[$0]; next }
    FILENAME == ARGV[2] { new[$0]; if (!($0 in old)) { added[++count] = $0; changed[$1] }; next }
    ($0 in old) && !($0 in new) { next }
    !($0 in new) && /^[A-Za-z_]/ && ($1 in changed) { conflict = 1; next }
    { kept[$0]; print }
    END {
      for (at = 1; at <= count; at++) if (!(added[at] in kept)) print added[at]
      exit (conflict && strict == "true")
    }' "$1" "$2" "$3"
}

# Puts the new contents of a file into $staged, unless the machine's file can stay.
stage() {
  target=$(target_of "$1")
  previous=$installed/$1
  if [ ! -e "$target" ]; then cp "$1" "$staged/$1" && return; fi
  if cmp -s "$1" "$target"; then return; fi
  # The files of another set-up may hold the only copy of a key.
  is_this_setup || refuse "$target exists and differs" 'It belongs to another set-up.'
  if cmp -s "$previous" "$target"; then cp "$1" "$staged/$1" && return; fi
  remedy="To keep the edit, copy the file over nodes/$node/$1 in the set-up, and run metad setup update. Then run this script with --replace."
  case $1 in
    *.env | */jobs.conf)
      [ -e "$previous" ] || previous=/dev/null
      merge_settings "$previous" "$1" "$target" "$strict" >"$staged/$1" ||
        refuse "This machine and the set-up have changed the same setting in $target" "$remedy"
      if cmp -s "$staged/$1" "$target"; then rm "$staged/$1"; fi
      echo "Keeping this machine's own settings in $target. A new machine gets only those of the set-up."
      return
      ;;
    systemd/*)
      # Without a record, the unit is that of release 0.8.
      if [ ! -e "$previous" ]; then cp "$1" "$staged/$1" && return; fi
      remedy='Move the edit into a drop-in with systemctl edit, and run this script with --replace.'
      ;;
  esac
  if ! $strict; then
    cp "$1" "$staged/$1"
  elif cmp -s "$previous" "$1"; then
    echo "Keeping $target, which was edited on this machine."
  else
    refuse "$target was edited on this machine, and the set-up has other contents" "$remedy"
  fi
}

# The rename keeps a running node from reading a part of the file.
install_staged() {
  target=$(target_of "$1")
  if [ -e "$target" ]; then
    install -d -m 700 "${replaced%/*}" "$replaced"
    cp -p "$target" "$replaced"
    echo "Replacing $target."
  fi
  case $1 in
    metad/*) install -m 600 "$staged/$1" "$target.new" && chown metad:metad "$target.new" ;;
    *) install -m 644 "$staged/$1" "$target.new" ;;
  esac
  mv "$target.new" "$target"
}

# Creates the directories that the node and the jobs write to. A directory with contents may belong to
# something else, so it keeps its owner.
create_directories() {
  for directory; do
    case $(ls -A "$directory" 2>/dev/null) in
      '' | lost+found)
        install -d -m 700 "$directory"
        chown metad:metad "$directory"
        ;;
    esac
  done
}

# An old copy of the folder would bring back secrets that no longer work.
revision=$installed/$node.revision
if $strict && [ -e "$revision" ] && is_this_setup && [ "$(cat revision)" -lt "$(cat "$revision")" ]; then
  refuse 'This copy of the set-up is older than the installed one' 'To go back to it, run this script with --replace.'
fi
for file in metad/* systemd/*; do stage "$file"; done

id metad >/dev/null 2>&1 || useradd --system --user-group --shell /usr/sbin/nologin metad
mkdir -p "$settings" "$units"
install -d -m 700 "$installed"
echo "$setup" >"$installed/id"
for file in metad/* systemd/*; do
  if [ -e "$staged/$file" ]; then install_staged "$file"; fi
done
cp -R metad systemd "$installed"
cp revision "$revision"
create_directories @DIRECTORIES@
if [ -d "$systemd_runtime" ]; then systemctl daemon-reload; fi
if [ -d "$replaced" ]; then
  echo "Updated the files of node $node. The former ones are in $replaced."
else
  echo "Installed the files of node $node. Start it with: systemctl enable --now metad@$node"
fi
