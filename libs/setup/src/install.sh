#!/bin/sh
# Installs or updates the settings and units of one node. Run it as root on that node's machine.
# It starts no node, and can be repeated. With --replace, the set-up's files prevail over edits on this machine.
# It keeps a copy of what it has installed, so that it can tell a change of the set-up from such an edit.
# A setting that was edited here stays, even with --replace, unless the set-up changes the same setting. The
# files of another set-up are never replaced. Each replaced file is kept below /etc/metad/replaced.
set -eu
node=@NODE@
setup=@SETUP@
settings=@SETTINGS@
units=@UNITS@
systemd_runtime=@SYSTEMD_RUNTIME@
data=@DATA@
backups=@BACKUPS@
# The machine that runs the backups and verifications: here, elsewhere or unknown.
jobs=@JOBS@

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

# @include copy-checks.sh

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

# The user metad may have had another id on the machine that wrote the backup. The directory itself gets its
# owner last, so an interrupted run is repeated.
take_over_backup() {
  [ -e "$backups"/@MANIFEST@ ] || return 0
  # shellcheck disable=SC2012 # Only the owner is read, and POSIX has no stat.
  [ "$(ls -dLn "$backups" | awk '{ print $3 }')" != "$(id -u metad 2>/dev/null)" ] || return 0
  echo "Giving the backup in $backups to the user metad."
  if chown -R metad:metad "$backups/"; then return; fi
  echo "The jobs cannot write to $backups. Give it to the user metad, and run this script again." >&2
  exit 1
}

# The timers are switched only when the jobs have moved, so a timer that an operator has stopped stays off.
switch_timers() {
  if [ "$jobs" = unknown ] || grep -qsx "$jobs" "$installed/jobs"; then return; fi
  if [ "$jobs" = here ]; then
    systemctl enable --now --quiet metad-backup.timer metad-verify.timer
    echo 'This machine now runs the backups and verifications.'
  elif systemctl is-enabled --quiet metad-backup.timer || systemctl is-enabled --quiet metad-verify.timer; then
    systemctl disable --now --quiet metad-backup.timer metad-verify.timer
    echo 'This machine no longer runs the backups and verifications.'
  fi
  echo "$jobs" >"$installed/jobs"
}

# Another copy of the folder would bring back secrets that no longer work, and drop those in use.
check_revision() {
  theirs=$(cat "$ancestors" 2>/dev/null || true)
  fork=$(find_fork "$(cat revision)" "$(cat ancestors 2>/dev/null)" "$(cat "$revision")" "$theirs")
  [ -z "$fork" ] || refuse "$(describe_fork "$fork")" "$(describe_way_out_of_fork "$theirs")"
  [ "$(cat revision)" -ge "$(cat "$revision")" ] ||
    refuse 'This copy of the set-up is older than the installed one' 'To go back to it, run this script with --replace.'
}

revision=$installed/$node.revision
ancestors=$installed/$node.ancestors
if [ -d "$installed" ]; then is_new_machine=false; else is_new_machine=true; fi
warn_of_modes "$PWD/metad"
if $strict && [ -e "$revision" ] && is_this_setup; then check_revision; fi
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
if [ -e ancestors ]; then cp ancestors "$ancestors"; else rm -f "$ancestors"; fi
# The stamp tells the node which revision its files have.
if [ -e stamp ]; then
  install -m 600 stamp "$settings/$node.stamp.new"
  chown metad:metad "$settings/$node.stamp.new"
  mv "$settings/$node.stamp.new" "$settings/$node.stamp"
fi
create_directories "$data" ${backups:+"$backups"}
if [ "$jobs" = here ] && [ -n "$backups" ]; then take_over_backup; fi
if [ -d "$systemd_runtime" ]; then
  systemctl daemon-reload
  switch_timers
fi
if [ "$jobs" = unknown ] && $is_new_machine; then
  echo "If this machine is to run the backups, run metad setup update --jobs-node $node, and then this script again."
fi
if [ -d "$replaced" ]; then
  echo "Updated the files of node $node. The former ones are in $replaced."
else
  echo "Installed the files of node $node. Start it with: systemctl enable --now metad@$node"
fi
