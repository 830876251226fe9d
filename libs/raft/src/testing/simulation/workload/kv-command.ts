/** A command of the simulation: set a register, increment a counter, or move the horizon. */
export interface KvCommand {
  readonly id: string;
  readonly kind: 'set' | 'increment' | 'retain';
  readonly key: string;
  /**
   * The value to set. It is unique within the run, so each read identifies the write that it saw.
   */
  readonly value: string;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export const encodeCommand = ({ id, kind, key, value }: KvCommand): Uint8Array =>
  encoder.encode(`${id} ${kind} ${key} ${value}`);

export function decodeCommand(data: Uint8Array): KvCommand {
  const [id = '', kind, key = '', value = ''] = decoder.decode(data).split(' ');
  return { id, kind: kind === 'set' || kind === 'retain' ? kind : 'increment', key, value };
}
