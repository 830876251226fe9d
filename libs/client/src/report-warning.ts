import type { CommandWarning } from '@metad/contract';
import type { ClientOptions } from './client-options.js';

export function reportWarning(options: ClientOptions, warning: CommandWarning): void {
  if (options.onWarning) options.onWarning(warning);
  else process.emitWarning(warning.message, { type: 'MetadWarning', code: warning.code });
}
