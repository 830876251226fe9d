// Computes a model's rows from commands, with no code of the read models.
import { failsAtRewrite, isCopied, type Disk, type Needs } from './disk-models.js';

/** The contents of each row, by `trail <id>`, `slot <id>` or `copy <id>`. */
export type Rows = Record<string, string>;

export type Effect = { readonly id: string } & (
  | { readonly type: 'put' | 'delete'; readonly disk: Disk }
  | { readonly type: 'rewrite'; readonly disk: Disk; readonly revision: number }
  | { readonly type: 'erase' }
);
/** The effects of one command in one partition. */
type Command = { readonly effects: readonly Effect[] };

/** Returns the records that exist after the commands. */
export function disksAfter(commands: readonly Command[]): Map<string, Disk> {
  const disks = new Map<string, Disk>();
  for (const effect of commands.flatMap(({ effects }) => effects)) {
    if (effect.type === 'put') disks.set(effect.id, effect.disk);
    else if (effect.type === 'delete') disks.delete(effect.id);
  }
  return disks;
}

/** Returns the rows that a snapshot or a base gives after the commands. */
export function snapshotRows(needs: Needs, commands: readonly Command[]): Rows {
  const rows: Rows = {};
  for (const [id, { gb, price, slot }] of disksAfter(commands)) {
    rows[`trail ${id}`] = `${needs === 'history' ? '@' : '+'}${gb}$${price}`;
    rows[`slot ${id}`] = String(slot);
  }
  return rows;
}

/** Returns the effects that remain if the operator skips whatever the `history` model rejects. */
export const handledEffectsOf = ({ effects }: Command): readonly Effect[] =>
  effects.some((one) => one.type === 'put' && one.disk.broken)
    ? []
    : effects.filter((one) => one.type !== 'rewrite' || !failsAtRewrite(one.disk, one.revision));

/** Returns the rows of the `history` model after further commands. */
export function followedRows(before: Rows, commands: readonly Command[]): Rows {
  const rows = { ...before };
  for (const effect of commands.flatMap(handledEffectsOf)) {
    const [trail, slot, copy] = ['trail', 'slot', 'copy'].map((name) => `${name} ${effect.id}`);
    if (effect.type === 'erase') {
      for (const name of [trail, slot, copy]) delete rows[name];
      continue;
    }
    const { type, disk } = effect;
    const sign = { put: '+', delete: '-', rewrite: '~' }[type];
    rows[trail] = `${rows[trail] ?? ''} ${sign}${disk.gb}$${disk.price}`.trim();
    if (type === 'delete') delete rows[slot];
    else rows[slot] = String(disk.slot);
    if (type === 'put' && isCopied(disk)) rows[copy] = rows[trail];
  }
  return rows;
}
