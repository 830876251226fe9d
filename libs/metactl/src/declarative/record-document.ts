export type RecordData = Readonly<Record<string, unknown>>;

/** A record as a file describes it. */
export interface RecordDocument {
  readonly kind: string;
  /** Set only for a Kubernetes manifest, whose `kind` is the name in Kubernetes. */
  readonly apiGroup?: string;
  readonly namespace?: string;
  readonly id?: string;
  /** The version on which the document is based. */
  readonly version?: number;
  readonly data: RecordData;
  /** Returns the file, line and column of the property at a path such as `data.rules.2.host`. */
  readonly locate: (path: string) => string;
  /** Returns the scalar at a path of the record as the file spells it, such as `1.10`, if it is there. */
  readonly textAt?: (path: string) => unknown;
  /** Translates such a path, if the file has another form than a record. */
  readonly pathInFile?: (path: string) => string;
}

/** An error in a document, at the property that `path` names. */
export class DocumentError extends Error {
  constructor(
    readonly path: string,
    reason: string,
  ) {
    super(reason);
  }
}
