// An import reads its input twice. The first reading sends nothing. It finds the errors that concern the
// whole input, and computes what is needed to tell a repeated import from a new one.
import { createHash } from 'node:crypto';
import { findDeclaredCommand } from '@metad/kinds';
import { stepsOf } from '../sending/command-steps.js';
import {
  isBuiltInKind,
  type KindDeclarationResolver,
} from '../session/kind-declaration-resolver.js';
import type { ImportLine } from './import-line.js';
import { addLineToInputHashes, initialInputHashes, type InputHashes } from './import-state.js';
import type { RecordCommand } from './record-commands.js';
import type { SecretLineDetector } from './secret-lines.js';

export interface InputSurvey {
  readonly lineCount: number;
  readonly hashes: InputHashes;
  /** The hashes of the lines that the saved progress covers, or null if the input has fewer lines. */
  readonly handledHashes: InputHashes | null;
  /**
   * A hash of the text of the input. It becomes part of command ids, which the history shows, so it
   * leaves out the lines that may hold a secret.
   */
  readonly contentId: string;
  /** The namespace of the lines, if they all have the same. */
  readonly namespace: string | undefined;
  /** The first command that may have a further effect each time it is sent, as a credit does. */
  readonly cumulativeCommand: string | undefined;
}

interface SurveyOptions {
  readonly kinds: KindDeclarationResolver;
  readonly secrets: Pick<SecretLineDetector, 'mayHoldSecret'>;
  /** The number of lines that the saved progress covers. */
  readonly handledLines: number;
}

export async function surveyInput(
  lines: AsyncIterable<ImportLine>,
  { kinds, secrets, handledLines }: SurveyOptions,
): Promise<InputSurvey> {
  const content = createHash('sha256');
  const namespaces = new Set<string>();
  let lineCount = 0;
  let hashes = initialInputHashes;
  let handledHashes = handledLines === 0 ? hashes : null;
  let cumulativeCommand: string | undefined;
  for await (const line of lines) {
    const { number, text, command } = line;
    lineCount = number;
    hashes = addLineToInputHashes(hashes, line);
    if (number === handledLines) handledHashes = hashes;
    content.update((await secrets.mayHoldSecret(line)) ? '\n' : `${text.length} ${text}\n`);
    if (command === null) continue;
    if (namespaces.size < 2) namespaces.add(command.namespace);
    if ('command' in command) cumulativeCommand ??= await findCumulativeCommand(kinds, command);
  }
  const [namespace] = namespaces.size === 1 ? namespaces : [];
  const contentId = content.digest('base64url');
  return { lineCount, hashes, handledHashes, contentId, namespace, cumulativeCommand };
}

/** The standard commands and steps, for a user who may not read declarations. */
const STANDARD_COMMAND = /^(?:(?:Put|Patch|Delete)[A-Z]|check$|get$)/;

/** A standard command states the result. A declared command, or one in TypeScript, may compute it from the record. */
async function findCumulativeCommand(
  kinds: KindDeclarationResolver,
  write: RecordCommand,
): Promise<string | undefined> {
  for (const { command } of stepsOf(write) ?? [write]) {
    const kind = await kinds.ofCommand(command);
    const isCumulative =
      kind === null
        ? !STANDARD_COMMAND.test(command)
        : findDeclaredCommand(kind, command) !== undefined ||
          (kind.commands[command] === 'rule' && !isBuiltInKind(kind));
    if (isCumulative) return command;
  }
  return undefined;
}
