import { isObject } from '@metad/foundation';
import type { RecordCommand } from '../import/record-commands.js';

const isCommand = (step: unknown): step is RecordCommand =>
  isObject(step) && typeof step['command'] === 'string' && isObject(step['data']);

/** Returns null for a single command, and for malformed steps, which the server rejects. */
export function stepsOf({ command, data: { commands } }: RecordCommand): RecordCommand[] | null {
  const hasSteps = command === 'Batch' || command === 'Transaction';
  return hasSteps && Array.isArray(commands) && commands.every(isCommand) ? commands : null;
}
