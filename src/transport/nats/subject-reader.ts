import { isProvedName, provedName, subjectText, type Subjects } from '@metad/contract';
import type { Address } from '../incoming-request.js';

/**
 * Reads the subjects of one subscription. Without a wildcard they are all alike: none is read. Who
 * may publish where is the broker's to say: so a subject can prove who did.
 */
export function subjectReader(
  subjects: Subjects,
  subscribed: string,
): (subject: string) => Address {
  const skipped = subscribed.indexOf('.', subjects.prefix.length + 1) + 1;
  const namesIn = (subject: string): string[] => subject.slice(skipped).split('.');
  const fixed = { names: namesIn(subscribed), provedBy: null };
  if (!subscribed.includes('*')) return () => fixed;
  if (subscribed === subjects.commandsBy) {
    return (subject) => {
      const [user = '', ...names] = namesIn(subject);
      // The door refuses a user that is no name.
      return { names: [...names, user], provedBy: provedName('nats', user) };
    };
  }
  if (subscribed.endsWith(PROVED_COMMANDS)) {
    return (subject) => {
      const names = namesIn(subject);
      const provedBy = subjectText(names.at(-1) ?? '');
      return { names, provedBy: isProvedName(provedBy) ? provedBy : null };
    };
  }
  return (subject) => ({ names: namesIn(subject), provedBy: null });
}

/** The end of `Subjects.provedCommands`. */
const PROVED_COMMANDS = '.cmd.by.*';
