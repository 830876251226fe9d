import { hash } from 'node:crypto';
import { recordKeyOf, type KindDeclaration } from '@metad/kinds';
import type { ImportLine } from './import-line.js';

/** Maximum number of keys that are remembered. They take about 40 MB. */
const rememberedKeysMax = 500_000;
const printedRepeatsMax = 10;

/**
 * Warns of rows and records that have the key of an earlier one, which they overwrite. A file of
 * commands is not checked, because it may change a record several times on purpose.
 */
export class RepeatedKeyReport {
  private readonly lastLines = new Map<string, number>();
  private repeats = 0;
  private unremembered = 0;

  constructor(
    private readonly warn: (text: string) => void,
    private readonly keysMax = rememberedKeysMax,
  ) {}

  add({ command, isRow, number, fileLine = number }: ImportLine, kind: KindDeclaration): void {
    if (command === null || !kind.key.every((name) => name in command.data)) return;
    const verb = 'command' in command ? isRow && kind.commands[command.command] : 'put';
    if (verb !== 'put' && verb !== 'merge' && verb !== 'patch') return;
    const record = `${kind.kind} ${command.namespace}/${recordKeyOf(kind, command.data)}`;
    const key = hash('sha1', record, 'base64');
    const earlier = this.lastLines.get(key);
    if (earlier !== undefined || this.lastLines.size < this.keysMax)
      this.lastLines.set(key, fileLine);
    else this.unremembered += 1;
    if (earlier === undefined) return;
    this.repeats += 1;
    if (this.repeats <= printedRepeatsMax)
      this.warn(`warning: line ${fileLine} repeats the key of line ${earlier}: ${record}`);
  }

  end(): void {
    if (this.repeats > printedRepeatsMax)
      this.warn(`warning: ${this.repeats} lines in all repeat the key of an earlier line`);
    if (this.unremembered > 0)
      this.warn(`only the first ${this.keysMax} keys were checked for repetitions`);
  }
}
