/** The limits on a kind declaration. A declaration that exceeds one is rejected. */
export const DECLARATION_LIMITS = {
  expressionCharsMax: 4_096,
  /** Top-level fields of a kind. */
  fieldsMax: 64,
  /** Constraints in `uniqueInNamespace`. */
  namespaceConstraintsMax: 4,
  referencesMax: 8,
  /** Child kinds in `includes`. */
  includedKindsMax: 32,
  /** Maximum number of names in one `consumes`. */
  consumedNamesMax: 8,
  /** Checks of a kind, or of one field. */
  checksMax: 64,
  /** Entries of `errors`. */
  errorsMax: 128,
  /** Fields of one nested object. */
  objectFieldsMax: 256,
  /** Field declarations of a kind at all depths, including those of items and map values. */
  allFieldsMax: 4_096,
  /** The same limit below feature level 4. */
  level3AllFieldsMax: 2_048,
  /** Nesting of fields. A top-level field has depth 1, and its items or fields have depth 2. */
  fieldDepthMax: 20,
  /** Nesting of a default within a record, which must stay shallow enough to fit into a request. */
  defaultDepthMax: 24,
  /** Indexes of a kind, and unique constraints of a kind. */
  indexesMax: 16,
  /** Columns of a kind's view. A row must fit into one PostgreSQL page. */
  columnsMax: 200,
  /** Values of an enum. */
  valuesMax: 256,
  aboutCharsMax: 1_000,
  /** The highest `max` of a list or a map. */
  listMax: 1_024,
  /** The highest `maxLength` of a string. */
  textLengthMax: 65_536,
  patternCharsMax: 1_024,
  /** Size of one compiled pattern, in RE2 instructions. */
  patternSizeMax: 5_000,
  /** Size of all distinct compiled patterns of a kind, in RE2 instructions. */
  allPatternsSizeMax: 100_000,
  /** Size of one default as JSON. */
  defaultBytesMax: 4_096,
  /** Size of all defaults of a kind as JSON, which leaves room for other data in a record. */
  allDefaultsBytesMax: 32_768,
} as const;
