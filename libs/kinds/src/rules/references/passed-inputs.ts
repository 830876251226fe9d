const entriesMax = 4_096;
const keyCharsMax = 256;

/**
 * Remembers the short scalar inputs with which a rule was true, and the work that it took. Most rules
 * read a state or a region, so a few entries spare nearly all evaluations. A full cache is emptied.
 */
export class PassedInputs {
  private byRule = new WeakMap<object, Map<string, number>>();
  private size = 0;

  /** Returns null if the values are not worth remembering. */
  static keyOf(values: readonly unknown[]): string | null {
    const isShort = (value: unknown): boolean =>
      typeof value === 'string' ? value.length <= keyCharsMax : typeof value !== 'object';
    // JSON writes -0 as 0, but a division tells them apart.
    if (!values.every((value) => isShort(value) && !Object.is(value, -0))) return null;
    const key = JSON.stringify(values);
    return key.length <= keyCharsMax ? key : null;
  }

  workOf(rule: object, key: string): number | undefined {
    return this.byRule.get(rule)?.get(key);
  }

  add(rule: object, key: string, work: number): void {
    if (this.size === entriesMax) [this.byRule, this.size] = [new WeakMap(), 0];
    this.byRule.set(rule, (this.byRule.get(rule) ?? new Map<string, number>()).set(key, work));
    this.size += 1;
  }
}
