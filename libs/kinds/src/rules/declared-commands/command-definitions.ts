import { memoizeByObject } from '@metad/foundation';
import type { DeclaredCommand, KindDeclaration } from '../../declaration.js';
import { inputKindOf } from '../../declared-commands.js';
import {
  commandRoutingForKind,
  commandValidators,
} from '../standard-commands/command-definitions.js';
import type { CommandDefinition, RecordValidators } from '../kind.js';

const putValidatorsOf = memoizeByObject((kind: KindDeclaration) => commandValidators(kind, 'put'));

/** Returns the validators of a declared command's data, which has the key fields and the inputs. */
export const inputValidatorsOf = (
  kind: KindDeclaration,
  command: DeclaredCommand,
): RecordValidators => putValidatorsOf(inputKindOf(kind, command));

/** Generates the definition (validation and partition routing) of each declared command of a kind. */
export const buildDeclaredCommands = (kind: KindDeclaration): CommandDefinition[] =>
  Object.entries(kind.declaredCommands ?? {}).map(([name, command]) => {
    const { plain, schema } = inputValidatorsOf(kind, command);
    return {
      ...commandRoutingForKind(kind),
      name,
      plain,
      fields: command.input,
      grows: command.effect !== 'delete',
      get schema() {
        return schema();
      },
    };
  });
