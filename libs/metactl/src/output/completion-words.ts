// The words that a completion script gets from the cluster.
import { BUILT_IN_DECLARATIONS, type KindDeclaration } from '@metad/kinds';
import { dataKindOf } from '../sending/declared-commands.js';
import { askBriefly, printAndExit } from '../session/brief-question.js';
import type { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';
import { formatTableCell } from './table.js';

/** A description follows its word after a tab, as fish expects. */
const withAbout = (word: string, about: string | undefined): string =>
  about === undefined ? word : `${word}\t${formatTableCell(about)}`;

const commandsOf = ({ commands, declaredCommands }: KindDeclaration): string[] =>
  Object.keys(commands).map((name) => withAbout(name, declaredCommands?.[name]?.about));

async function fieldsOf(kinds: KindDeclarationResolver, command: string): Promise<string[]> {
  const kind = dataKindOf(await kinds.ofCommand(command), command);
  if (kind === null) return [];
  const hasFields = ['put', 'patch', 'merge', undefined].includes(kind.commands[command]);
  const fields = Object.entries(hasFields ? kind.fields : {}).filter(([, one]) => !one.managed);
  return [
    ...kind.key.map((name) => `${name}=`),
    ...fields.map(([name, { about }]) => withAbout(`${name}=`, about)),
  ];
}

/** `topic` is `kinds`, `commands`, or `fields=` and a command. Without an answer, only built-in names are listed. */
async function findWords(topic: string): Promise<readonly string[]> {
  if (topic === 'kinds') {
    const listed = await askBriefly({}, ({ kinds }) => kinds.list());
    return (listed ?? BUILT_IN_DECLARATIONS).map(({ kind }) => String(kind));
  }
  if (topic === 'commands') {
    const custom = await askBriefly({}, ({ kinds }) => kinds.listApplied());
    return [
      'Batch',
      'Transaction',
      ...[...BUILT_IN_DECLARATIONS, ...(custom ?? [])].flatMap(commandsOf),
    ];
  }
  const command = topic.replace('fields=', '');
  return (await askBriefly({}, ({ kinds }) => fieldsOf(kinds, command))) ?? [];
}

/** Prints one word per line, and then ends the process. */
export async function printCompletionWords(topic: string): Promise<void> {
  printAndExit((await findWords(topic)).map((word) => `${word}\n`).join(''));
}
