#!/bin/sh
# Installs or updates metad's users on a broker's machine. Run it as root, and then reload the broker.
# usage: sh install-broker.sh [--replace] [the broker's configuration file]
#
# The machine need not have Node, so the script reads the broker's configuration with awk. `nats-server -t`
# alone would not do: it accepts an account that is defined twice, and it reads the top-level blocks in
# random order, so that its verdict on blocks that depend on each other changes from run to run.
set -eu
root=@ROOT@
setup=@SETUP@
form=@FORM@
added_subjects=@ADDED_SUBJECTS@

export LC_ALL=C
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin
umask 077
source=$(cd "$(dirname "$0")" && pwd)/broker.conf
installed=$root/etc/nats/metad.conf

fail() {
  printf '%s\n' "$@" 'Nothing was changed.' >&2
  exit 1
}
warn() { printf 'warning: %s\n' "$*" >&2; }

# @include copy-checks.sh

replace=
config=
for argument; do
  case $argument in
    --replace) replace=yes ;;
    -*) fail "usage: sh $0 [--replace] [the broker's configuration file]" ;;
    *) config=$argument ;;
  esac
done

# Prints a word of the first line of a file that metad wrote. Release 0.8 wrote no such line.
stamp() { awk -v word="$2" '$2 == "set-up" && $4 == "form" { print $word } { exit }' "$1"; }

[ -r "$source" ] || fail "Cannot read $source. Copy it together with this script."
[ "$(stamp "$source" 3) $(stamp "$source" 5)" = "$setup $form" ] ||
  fail "$source does not belong to this script. Copy both files again."
warn_of_modes "$source"

# Prints a configuration with one setting on each line, as in /accounts/A/users/user=ann. The path of
# a user's other settings has the user's name after an @. Included files are read, except for ours.
list_settings() {
  file=$1 ours=$installed awk -v top="${2-}" '
    function normalize(file) {
      while (sub(/\/\.?\//, "/", file) || sub(/\/[^\/]+\/\.\.\//, "/", file)) continue
      return file
    }
    function read(file, includes,    line, key, first, size, word, folder) {
      folder = file
      sub(/[^\/]*$/, "", folder)
      while ((getline line < file) > 0) {
        while (1) {
          sub(key == "" ? "^[ \t\r,;]+" : "^[ \t\r=:]+", "", line)
          if (line == "" || line ~ /^(#|\/\/)/) break
          first = substr(line, 1, 1)
          size = 1
          if (first == "{" || first == "[") {
            path[depth + 1] = path[depth] key
            is_list[++depth] = first == "["
            if (key != "") print path[depth] "=" first
            key = ""
          } else if (first == "}" || first == "]") {
            depth--
          } else {
            if (match(line, /^"([^"\\]|\\.)*"/) || match(line, "^\047[^\047]*\047")) {
              word = substr(line, 2, RLENGTH - 2)
            } else {
              match(line, key == "" && !is_list[depth] ? "^.[^ \t\r=:]*" : "^.[^] \t\r,;}]*")
              word = substr(line, 1, RLENGTH)
            }
            size = RLENGTH
            if (key == "" && !is_list[depth]) {
              key = first ~ /[iI]/ && tolower(word) == "include" ? "/@include" : "/" word
            } else {
              if (key == "/@include") word = normalize(folder word)
              print path[depth] key "=" word
              if (key ~ /^\/(user|nkey)$/ && path[depth] ~ /\/users$/) path[depth] = path[depth] "@" word
              if (key == "/@include" && word != ENVIRON["ours"] && word != file && includes < 8) read(word, includes + 1)
              key = ""
            }
          }
          line = substr(line, size + 1)
        }
      }
      close(file)
    }
    BEGIN { path[depth = 0] = top; read(normalize(ENVIRON["file"]), 0) }'
}

# Lists the settings of one of our files, with the paths that they have in the broker.
list_our_settings() {
  if [ "$(stamp "$1" 5)" = nested ]; then list_settings "$1" /ACCOUNTS; else list_settings "$1"; fi
}

has() { printf '%s\n' "$1" | grep -Eiq -- "$2"; }
values_of() { printf '%s\n' "$1" | grep -Ei -- "^($2)=[^[{]" | cut -d= -f2-; }
accounts_of() { printf '%s\n' "$1" | grep -Ei '^/accounts/[^/=]+=' | sed 's,^/[^/]*/,,; s,=.*,,'; }
peers_of() { values_of "$1" '/accounts/[^/]+/(imports/[^/]+/account|exports/accounts)'; }
# These print the lines of the first text that the second one has too, or lacks.
among() { printf '%s\n' "$1" | grep . | grep -Fx -- "$2" || true; }
not_among() { printf '%s\n' "$1" | grep . | grep -Fxv -- "$2" || true; }
lower_case() { printf %s "$1" | tr '[:upper:]' '[:lower:]'; }
on_one_line() { printf '%s\n' "$1" | sort -u | paste -s -d ' ' -; }

# Prints the last value of a setting in the broker's unit and its drop-ins.
unit_setting() {
  [ -z "$unit" ] || for file in "$unit_file" "$root/etc/systemd/system/$unit.service.d"/*.conf; do
    [ ! -f "$file" ] || sed -e :line -e '/\\$/ { N; s/\\\n/ /; b line' -e '}' "$file"
    echo
  done | sed -n "s/^ *$1 *= *//p" | tail -n 1
}
unit_flag() { unit_setting ExecStart | tr -d "\"'" | sed -En "s/.* --?($1)[ =]+([^ ]+).*/\\2/p"; }

unit=
for unit_file in "$root"/etc/systemd/system/nats-server.service "$root"/lib/systemd/system/nats-server.service \
  "$root"/usr/lib/systemd/system/nats-server.service "$root"/etc/systemd/system/nats.service; do
  [ -f "$unit_file" ] || continue
  unit=$(basename "$unit_file" .service)
  break
done

unit_config=$(unit_flag 'c|config')
if [ -z "$config" ]; then
  for file in "$unit_config" "$root/etc/nats-server.conf" "$root/etc/nats/nats-server.conf" "$root/etc/nats/nats.conf"; do
    [ -f "$file" ] || continue
    config=$file
    break
  done
fi
[ -n "$config" ] || fail "Cannot find the broker's configuration. Run: sh $0 <configuration file>"
if [ ! -f "$config" ] || [ ! -r "$config" ]; then fail "Cannot read the file $config."; fi
config=$(cd "$(dirname "$config")" && pwd)/${config##*/}
# A unit that names another configuration runs another broker.
# shellcheck disable=SC3013 # dash, bash and BusyBox have -ef.
[ ! -f "$unit_config" ] || [ "$unit_config" -ef "$config" ] || unit=

program=$(unit_setting ExecStart | cut -d ' ' -f 1)
case $program in */nats-server) ;; *) program=nats-server ;; esac
command -v "$program" >/dev/null || fail "Cannot find $program, which checks the configuration."

# shellcheck disable=SC2012 # Only the owner is read, and POSIX has no stat.
if [ "$(id -u)" != 0 ]; then owner=$(id -u)
elif [ -n "$unit" ]; then owner=$(unit_setting User)
elif id nats >/dev/null 2>&1; then owner=nats
else owner=$(ls -lLn "$config" | awk '{ print $3 }')
fi
owner=${owner:-root}

own=$(list_settings "$config")
new=$(list_our_settings "$source")
old=
[ ! -e "$installed" ] || old=$(list_our_settings "$installed")

choose_form() { echo "Run \"metad setup update --broker-form $1\", and copy the files again."; }

# The global account has JetStream only while the broker defines no account but the system's.
check_jetstream() {
  has "$own" '^/jetstream=' || has "$(unit_setting ExecStart)" ' --?(js|jetstream)( |$)' || return 0
  ! has "$own" '^/jetstream(/enabled?)?=(false|off|no|disabled?)$' || return 0
  [ -z "$other_accounts" ] || return 0
  store=$(unit_flag 'sd|store_dir')
  [ -n "$store" ] || store=$(values_of "$own" '(/jetstream)?/store(_?dir)?' | tail -n 1)
  store=${store:-/tmp/nats}/jetstream/\$G/streams
  if has "$old" '^/accounts='; then
    [ -z "$(ls -A "$store" 2>/dev/null)" ] ||
      warn "metad's accounts keep the streams in $store turned off. $(choose_form global)"
  elif has "$own" '^/authorization/users[/=][^[]' || { [ -z "$old" ] && [ -n "$(ls -A "$store" 2>/dev/null)" ]; }; then
    fail "The broker's own clients have JetStream in the global account, and metad's accounts would turn it off." \
      "$(choose_form global)"
  fi
}

check_accounts() {
  names=$(among "$(accounts_of "$own")" "$(accounts_of "$new")")
  [ -z "$names" ] || fail "Both $config and metad define these accounts: $(on_one_line "$names")" \
    "Give metad's accounts other names, or remove the definitions from the broker's configuration."
  [ "$form" = nested ] && return
  names=$(among "$(peers_of "$own")" "$(accounts_of "$new")"; not_among "$(peers_of "$new")" "$(accounts_of "$new")")
  [ -z "$names" ] || fail "The broker's own accounts share subjects with metad's, so it would not always start." \
    "$(choose_form nested)"
}

# nats-server takes all settings but the users from whichever authorization block it reads last.
check_authorization() {
  ! has "$own" '^/authorization/(auth_callout|auth_hook|proxy_required)=' ||
    fail "The form global would disable auth_callout or proxy_required in $config."
  if has "$own" '^/authorization/users[/=][^[]' && ! has "$own" '^/authorization/.*permissions?='; then
    fail "The broker's own users have no limits, so the form global would let them read and change all of metad's records." \
      "Give them permissions that deny metad's subjects and inboxes."
  fi
  ! has "$own" '^/authorization/timeout=' || warn "the broker may ignore the timeout of its authorization block"
  if [ -z "$other_accounts" ] && has "$own" '^/accounts/' && "$program" -v | grep -Eq 'v2\.9\.(1?[0-9]|2[0-2])$'; then
    has "$own" '^/no_auth_user=' ||
      fail "With only a system account, this nats-server would admit clients without credentials to metad's subjects." \
        'Upgrade it to 2.9.23 or later, or name a user with limited permissions as no_auth_user.'
  fi
}

check_include() {
  folder=${config%/*}
  up=
  while [ "${installed#"$folder"/}" = "$installed" ]; do
    folder=${folder%/*}
    up=../$up
  done
  # nats-server resolves even an absolute path against the folder of the configuration.
  line="include $up${installed#"$folder"/}"
  if [ "$form" = nested ]; then
    place='inside the block "accounts { }"' wanted=/accounts/@include
  else
    place='outside of any block' wanted=/@include
  fi
  includes=$(printf '%s\n' "$own" | grep '/@include=.*/metad\.conf$' || true)
  [ "$(lower_case "$includes")" != "$(lower_case "$wanted=$installed")" ] || return 0
  fail "Add this line to $config, $place, and run this script again:" "" "    $line" "" \
    ${includes:+"It takes the place of the line that includes $(on_one_line "$(printf %s "$includes" | cut -d= -f2-)")."}
}

system_account=$(values_of "$own" '/system(_account)?')
other_accounts=$(not_among "$(accounts_of "$own")" "${system_account:-\$SYS}")
! has "$own" '^/(operators?|roots?|root_operators?|trusted(_keys)?)=' ||
  fail "$config has an operator, so the broker cannot have the users of a file."
! has "$own" '^/authorization/(user|username|token)=' ||
  fail "The single user or token in the authorization block of $config excludes other users." \
    'Turn it into an entry of "users: [ ]".'
if [ "$form" = global ]; then check_authorization; else check_jetstream; fi
check_include
[ "$form" = global ] || check_accounts
block=$(printf '%s\n' "$new" | sed -n '1s,^/\([A-Z]*\)={$,\1,p')
[ "$form" = nested ] || ! printf '%s\n' "$own" | grep -q "^/$block=" ||
  fail "$config has a block $block too, and nats-server would read only one of them. Write its name in lower case."

refuse() { fail "$installed $1." ${2:+"$2"} 'To replace the file and keep a copy, run this script with --replace.'; }
refuse_edit() { refuse "$1" 'To keep the edit, first copy the file over broker.conf in the set-up, and run metad setup update.'; }

# A file of release 0.8 has no checksum. It may be replaced if the new file has all of its settings, and
# gives its users no permission but those that metad has added since.
check_unstamped() {
  [ -n "$(among "$(values_of "$old" '.*/users/nkey')" "$(values_of "$new" '.*/users/nkey')")" ] ||
    refuse 'belongs to another set-up'
  ignored='(=[[{]|/jetstream=enabled)$'
  [ "$form" != global ] || ignored="$ignored|/(exports|imports)/"
  comparable() { printf '%s\n' "$1" | grep -Ev "$ignored" | sed -E 's,^.*/users([/@]),\1,'; }
  [ -z "$(not_among "$(comparable "$old")" "$(comparable "$new")")" ] ||
    refuse_edit 'has settings that the new file lacks, so it may have been edited'
  for login in $(values_of "$old" '.*/users/(user|nkey)'); do
    added=$(not_among "$(comparable "$new" | grep -F "@$login/")" "$(comparable "$old")" | cut -d= -f2-)
    [ -z "$(not_among "$added" "$added_subjects")" ] || refuse 'lacks permissions, so it may have been edited'
  done
}

if [ -e "$installed" ] && [ -z "$replace" ] && ! cmp -s "$source" "$installed"; then
  case $(stamp "$installed" 3) in
    '') check_unstamped ;;
    "$setup")
      [ "$(sed 1d "$installed" | sha256sum | cut -d ' ' -f 1)" = "$(stamp "$installed" 7)" ] ||
        refuse_edit 'was edited on this machine'
      # Another copy of the folder would bring back logins that were revoked, and drop the current ones.
      theirs=$(stamp "$installed" 11)
      fork=$(find_fork "$(stamp "$source" 9)" "$(stamp "$source" 11)" "$(stamp "$installed" 9)" "$theirs")
      [ -z "$fork" ] || fail "$(describe_fork "$fork")." "$(describe_way_out_of_fork "$theirs")"
      [ "0$(stamp "$source" 9)" -ge "0$(stamp "$installed" 9)" ] ||
        fail 'This copy of the set-up is older than the installed one.' 'To go back to it, run this script with --replace.'
      ;;
    *) refuse 'belongs to another set-up' ;;
  esac
fi

# Runs the broker's own check as the broker's user, who must be able to read every file.
test_configuration() (
  folder=$(unit_setting WorkingDirectory)
  [ -d "$folder" ] || folder=/
  cd "$folder"
  if [ -n "$unit" ] && [ "$(id -u)" = 0 ] && command -v runuser >/dev/null; then set -- runuser -u "$owner" --; fi
  "$@" "$program" -t -c "$config" 2>&1
)

put_back() {
  rm -f "$installed.new"
  if [ -n "$kept" ]; then mv -f "$kept" "$installed"; else rm -f "$installed"; fi
}

kept=
if ! cmp -s "$source" "$installed"; then
  (umask 022 && mkdir -p "${installed%/*}")
  cp "$source" "$installed.new"
  chmod 600 "$installed.new"
  chown "$owner" "$installed.new"
  if [ -e "$installed" ]; then
    kept=$(mktemp "$installed.$(date -u +%Y%m%dT%H%M%SZ).XXXX")
    cp -p "$installed" "$kept"
  fi
  trap put_back EXIT
  trap 'exit 1' HUP INT TERM
  mv -f "$installed.new" "$installed"
fi
if ! verdict=$(test_configuration); then
  case $verdict in
    *'Duplicate user'*) hint="Give the application another name, with metad init --application-user or metad setup add-application." ;;
    *'variable reference'*) hint="Run this script with the broker's environment variables." ;;
    *) hint= ;;
  esac
  fail 'The broker would not start with the new file:' "$verdict" ${hint:+"$hint"}
fi
trap - EXIT
[ -z "$kept" ] || chmod 600 "$kept"
echo "Installed $installed.${kept:+ The former file is $kept.}"

# A reload creates a new account without subscribing to the services that it imports, so its requests
# reach no node. The next reload subscribes. The operator's reload must therefore be the second one.
# Any reload can deny one acknowledgement of a watch, which then recovers by itself.
hang_up="systemctl kill --kill-who=main --signal=HUP $unit"
importers() { printf '%s\n' "$1" | grep -Ei '^/accounts/[^/]+/imports='; }
times=
if [ -n "$(not_among "$(importers "$new")" "$(importers "$old")")" ]; then
  # A broker drops the subscriptions that a route sends for an account which it does not know yet, and only a
  # new route sends them again (nats-server issue 8560).
  if has "$own" '^/cluster=' || [ -n "$(unit_flag cluster)" ]; then
    echo 'The file has a new account, which a reload does not pass along routes. Restart the brokers one at a time.'
    [ -z "$unit" ] || echo "Now run: systemctl restart $unit"
    exit
  fi
  if [ -n "$unit" ] && systemctl is-active --quiet "$unit" 2>/dev/null && $hang_up; then
    # Signals that arrive together count as one.
    sleep 1
    echo 'The file has a new account, which needs two reloads. The first one is done.'
  else
    times=' twice, because the file has a new account'
  fi
fi

# Debian's unit reloads with /bin/kill, but its package does not depend on procps, which has that program.
reloader=$(unit_setting ExecReload | sed 's/^[-+!]*//; s/ .*//')
if [ -z "$unit" ]; then
  echo "Now restart the broker, or send it SIGHUP$times."
elif [ -n "$times" ]; then
  echo "Now run: systemctl restart $unit"
elif command -v "${reloader:-/}" >/dev/null && [ -n "$reloader" ]; then
  echo "Now run: systemctl reload $unit"
else
  echo "The unit $unit cannot reload. Now run: $hang_up"
fi
