export const FOLDER_MESSAGE = 'the path is a folder; name a file instead';

/** Returns the reason why a user's file cannot be read or written. The caller adds the path. */
export const describeFileError = ({ code, message }: NodeJS.ErrnoException): string =>
  code === 'EISDIR' ? FOLDER_MESSAGE : message;
