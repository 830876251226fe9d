/** A command sent by a simulated client: set a register, or increment a counter. */
export interface KvCommand {
  readonly id: string;
  readonly kind: 'set' | 'increment';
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
  return { id, kind: kind === 'set' ? 'set' : 'increment', key, value };
}
