/** A file that is derived from a set-up. */
export interface SetupFile {
  /** The path below the folder of the set-up. */
  readonly path: string;
  readonly text: string;
  readonly mode: number;
}

export const publicFile = (path: string, text: string): SetupFile => ({ path, text, mode: 0o644 });
export const secretFile = (path: string, text: string): SetupFile => ({ path, text, mode: 0o600 });
