import type { ReportLoss } from './draft.js';
import { isAnnotation, type Schema } from './schema-resolver.js';

/** Maps JSON Schema keywords to the value with which they impose no constraint. */
const NEUTRAL = new Map<string, unknown>([
  ['uniqueItems', false],
  ['minProperties', 0],
  ['x-kubernetes-list-type', 'atomic'],
  ['x-kubernetes-embedded-resource', false],
  ['x-kubernetes-int-or-string', false],
]);

/**
 * The keywords of one schema. The conversion takes each keyword that it handles, and all remaining
 * keywords are reported, so that no constraint is dropped silently.
 */
export class Keywords {
  private readonly remaining: Map<string, unknown>;

  constructor(
    schema: Schema,
    readonly report: ReportLoss,
  ) {
    this.remaining = new Map(Object.entries(schema));
  }

  peek(keyword: string): unknown {
    return this.remaining.get(keyword);
  }

  take(keyword: string): unknown {
    const value = this.peek(keyword);
    this.remaining.delete(keyword);
    return value;
  }

  /** Removes a keyword from the remaining ones and returns its value, if the value is a number. */
  takeNumber(keyword: string): number | undefined {
    return typeof this.peek(keyword) === 'number' ? (this.take(keyword) as number) : undefined;
  }

  /** Removes a keyword from the remaining ones and returns its value, if the value is a string. */
  takeString(keyword: string): string | undefined {
    return typeof this.peek(keyword) === 'string' ? (this.take(keyword) as string) : undefined;
  }

  /** Drops the remaining keywords. The caller reports that the whole value is unchecked. */
  discardRemaining(): void {
    this.remaining.clear();
  }

  reportRemaining(): void {
    for (const [keyword, value] of this.remaining) {
      if (isAnnotation(keyword) || NEUTRAL.get(keyword) === value) continue;
      this.report('The keyword is not checked', `${keyword}: ${JSON.stringify(value)}`);
    }
  }
}
