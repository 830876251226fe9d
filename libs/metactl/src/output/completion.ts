import type { Command } from 'commander';
import { UsageError } from '@metad/terminal/errors.js';

/**
 * Returns a shell completion script that embeds all subcommands and flags. The names of kinds, commands
 * and fields come from the cluster, through `completion-words.ts`, which returns within one second.
 */
export function completionScript(shell: string, root: Command): string {
  if (shell === 'bash') return bashScript(root);
  if (shell === 'zsh') return `autoload -U +X bashcompinit && bashcompinit\n${bashScript(root)}`;
  if (shell === 'fish') return fishScript(root);
  throw new UsageError(`the shell must be bash, zsh or fish, not "${shell}"`);
}

const KINDS = '$(metactl completion kinds 2>/dev/null)';

const flagsOf = ({ options }: Command): string[] => options.map(({ long }) => long ?? '');
/** True if the first argument of a subcommand is a kind or a list of kinds. */
const takesKind = ({ registeredArguments: [first] }: Command): boolean =>
  /^kinds?$/.test(first?.name() ?? '');
const takesKinds = ({ registeredArguments: [first] }: Command): boolean => first?.variadic === true;

/**
 * Returns the bash `case` branches that list the subcommands and flags which may follow each
 * command path.
 */
function choices(command: Command, path: string): string[] {
  const names = command.commands.map((each) => each.name());
  const all = [...names, ...flagsOf(command)].join(' ');
  const kinds = takesKinds(command) ? 'kinds=1; ' : 'kinds=$whole; ';
  const own = `      "${path}") choices="${all}"; ${takesKind(command) ? kinds : ''}break ;;`;
  const below = command.commands.flatMap((each) => choices(each, `${path} ${each.name()}`.trim()));
  return [own, ...below];
}

const bashScript = (root: Command): string => `_metactl() {
  local path="" word flag="" whole=1 kinds="" choices="" typed="\${COMP_WORDS[COMP_CWORD]}"
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "$word" in -*) flag="$word" ;; esac
    [ -n "$flag" ] || path="\${path:+$path }$word"
  done
  case "$path/$flag/$typed" in
    */*/-*) ;;
    cmd//*) choices="$(metactl completion commands 2>/dev/null | cut -f1)" ;;
    "cmd "*/--set/*)
      # Bash splits a word at =, so the value of a field arrives as a word of its own.
      case "$typed\${COMP_WORDS[COMP_CWORD-1]}" in =* | *=) return ;; esac
      choices="$(metactl completion "fields=\${path#cmd }" 2>/dev/null | cut -f1)"
      compopt -o nospace 2>/dev/null ;;
  esac
  while [ -z "$choices" ]; do
    case "$path" in
${choices(root, '').join('\n')}
    esac
    case "$path" in *" "*) path="\${path% *}" whole="" ;; *) break ;; esac
  done
  case "\${COMP_WORDS[COMP_CWORD-1]}" in --kind) kinds=1 ;; esac
  case "$kinds$typed" in 1-*) ;; 1*) choices="${KINDS} $choices" ;; esac
  # shellcheck disable=SC2207 # The choices are single words, and zsh and bash 3 have no mapfile.
  COMPREPLY=($(compgen -W "$choices" -- "$typed"))
}
complete -F _metactl metactl
`;

function fishScript(root: Command): string {
  const prefix = 'complete -c metactl -f -n';
  const word = (when: string, each: Command): string =>
    `${prefix} '${when}' -a ${each.name()} -d '${each.description().replaceAll("'", "\\'")}'`;
  const kinds = (when: string, each: Command): readonly string[] =>
    takesKind(each) ? [`${prefix} '${when}' -a '(metactl completion kinds)'`] : [];
  const lines = root.commands.flatMap((noun) => {
    const seen = `__fish_seen_subcommand_from ${noun.name()}`;
    return [
      word('__fish_use_subcommand', noun),
      ...kinds(seen, noun),
      ...noun.commands.flatMap((verb) => [
        word(seen, verb),
        ...kinds(`${seen}; and __fish_seen_subcommand_from ${verb.name()}`, verb),
      ]),
      ...flagsOf(noun).map((flag) => `complete -c metactl -n '${seen}' -l ${flag.slice(2)}`),
    ];
  });
  const isCmd = '__fish_seen_subcommand_from cmd; and';
  const fields = '(metactl completion fields=(commandline -opc)[3])';
  lines.push(
    `${prefix} '${isCmd} test (count (commandline -opc)) -eq 2' -a '(metactl completion commands)'`,
    `${prefix} '${isCmd} contains -- --set (commandline -opc)' -a '${fields}'`,
  );
  return `${lines.join('\n')}\n`;
}
