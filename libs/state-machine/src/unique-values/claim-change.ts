/** A change in the number of records that have one value of a `uniqueInNamespace` constraint. */
export interface ClaimChange {
  /** The digest of namespace, kind, constraint and values. */
  readonly id: string;
  /** The number of records that gain the value, less the number that lose it. Never 0. */
  readonly delta: number;
  readonly kind: string;
  readonly fields: readonly string[];
  /** The position of the step that gains the value, if the request has steps. */
  readonly at?: number;
  /** The digest of the claim's id and the id of the record that gains or loses it. Absent at level 4. */
  readonly holder?: string;
}
