/** The first line of `broker.conf`, which `install-broker.sh` reads. */
import { createHash } from 'node:crypto';
import type { Revision } from '@metad/settings/revision-stamp.js';
import { formatAncestors } from './revisions.js';

interface StampOptions {
  readonly setupId: string;
  readonly form: string;
}

/** Prefixes a file with the line by which the script recognizes its set-up, and any edit. */
export function stampBrokerFile(text: string, { setupId, form }: StampOptions): string {
  const digest = createHash('sha256').update(text).digest('hex');
  return `# set-up ${setupId} form ${form} sha256 ${digest}\n${text}`;
}

const STAMP = /^(# set-up \S+ form \S+ sha256 \S+)(?: revision (\d+))?(?: ancestors \S+)?/;

/**
 * Adds the set-up's revision, which is the last of `ancestors`, to the first line. It is not in a file of
 * its own, as that of a node is, because an operator copies only `broker.conf` and the script.
 */
export const addBrokerRevision = (text: string, ancestors: readonly Revision[]): string =>
  text.replace(
    STAMP,
    `$1 revision ${ancestors.at(-1)?.number} ancestors ${formatAncestors(ancestors)}`,
  );
export const removeBrokerRevision = (text: string): string => text.replace(STAMP, '$1');
export const brokerRevisionOf = (text: string): number => Number(STAMP.exec(text)?.[2] ?? 0);
