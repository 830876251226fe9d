import { LEVEL_OF } from '@metad/contract';
import type { DeclaredCommand, KindDeclaration } from '../../../declaration.js';
import { findDeclaredCommand } from '../../../declared-commands.js';
import { CHECKS_OPTION } from './checks-option.js';
import { CHANGES_FREELY, rulesUnder, type DeclarationOption } from './declaration-option.js';
import { withCommonRules } from './moved-rules.js';

/** The option `commands`. A command that is removed permits nothing new, so it loosens no rule. */
export const COMMANDS_OPTION: DeclarationOption<KindDeclaration> = {
  level: LEVEL_OF.declaredCommands,
  ...CHANGES_FREELY,
  loosens: (was, is) => {
    const asChecks = ({ require }: DeclaredCommand) => withCommonRules(was, is, require);
    return Object.entries(was.declaredCommands ?? {}).flatMap(([name, before]) => {
      const after = findDeclaredCommand(is, name);
      const loosened = after ? CHECKS_OPTION.loosens(asChecks(before), asChecks(after)) : [];
      return rulesUnder(`${name}.require`, loosened);
    });
  },
};
