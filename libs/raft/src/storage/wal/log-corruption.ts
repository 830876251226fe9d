/** Thrown when an acknowledged log record is damaged. The partition that needs it must stop. */
export class LogCorruption extends Error {
  override readonly name = 'LogCorruption';

  constructor(
    readonly file: string,
    readonly offset: number,
    what: string,
  ) {
    super(`${what} in ${file} at offset ${offset}`);
  }
}
