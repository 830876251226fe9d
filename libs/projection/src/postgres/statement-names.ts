/** Number of uses after which a statement is prepared. */
const USES_MIN = 8;
/** Maximum prepared statements per connection. Further statements are planned on every use. */
const NAMES_MAX = 128;
/**
 * Maximum number of distinct SQL statements for which uses are counted to decide which ones to
 * prepare. When the limit is reached, all counts are reset.
 */
const COUNTED_MAX = 1_024;
/**
 * Matches the operators that search labels and lists. A query with one of these operators is never
 * prepared, because its best plan depends on the value. After five uses, PostgreSQL may switch a
 * prepared statement to a generic plan, which reads the whole table to find a rare label.
 */
const CONTAINMENT_OPERATOR = / (@>|\?) /;

/**
 * Assigns names to frequent queries, so that each connection prepares them once. Planning a query
 * takes longer than fetching a page of rows. The number of names is limited, because clients can
 * cause any number of distinct queries.
 */
export class StatementNames {
  private readonly names = new Map<string, string>();
  private readonly uses = new Map<string, number>();

  /**
   * Counts one use of a query and returns the name under which to prepare it. Returns undefined if
   * the query has been used too rarely, needs a plan for each value, or would exceed the limit on
   * prepared statements.
   */
  nameOf(text: string): string | undefined {
    const known = this.names.get(text);
    if (known !== undefined || this.names.size === NAMES_MAX) return known;
    if (CONTAINMENT_OPERATOR.test(text)) return undefined;
    const uses = (this.uses.get(text) ?? 0) + 1;
    if (uses < USES_MIN) {
      if (this.uses.size === COUNTED_MAX) this.uses.clear();
      this.uses.set(text, uses);
      return undefined;
    }
    this.uses.delete(text);
    const name = `read ${this.names.size}`;
    this.names.set(text, name);
    return name;
  }
}
