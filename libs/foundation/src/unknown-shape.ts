/** This library is compiled without Node's types. */
declare const process: {
  emitWarning(message: string, options: { readonly type: string; readonly code: string }): void;
};

const warned = new Set<string>();

const describe = (library: string, part: string): string =>
  `metad does not recognize ${part} in the installed version of ${library}`;

/** Warns, once per process, that a private part of a library has changed and is not used. */
export function warnOfUnknownShape(library: string, part: string, consequence: string): void {
  const message = `${describe(library, part)}, so ${consequence}`;
  if (warned.has(message)) return;
  warned.add(message);
  process.emitWarning(message, { type: 'MetadWarning', code: 'UNKNOWN_LIBRARY_VERSION' });
}

/** Returns the error for a changed private part without which metad would give wrong results. */
export const unknownShapeError = (library: string, part: string): Error =>
  new Error(`${describe(library, part)}; upgrade metad, or install an earlier ${library}`);
