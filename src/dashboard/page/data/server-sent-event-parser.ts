export interface ServerSentEvent {
  readonly event: string;
  readonly data: string;
}

/** Parses server-sent events from response text that arrives in arbitrary chunks. */
export class ServerSentEventParser {
  private rest = '';

  feed(text: string): ServerSentEvent[] {
    const blocks = (this.rest + text).split('\n\n');
    this.rest = blocks.pop() ?? '';
    return blocks.map(parseBlock).filter(({ data }) => data !== '');
  }
}

function parseBlock(block: string): ServerSentEvent {
  let event = 'message';
  const data: string[] = [];
  for (const line of block.split('\n')) {
    if (line.startsWith('event:')) event = line.slice(6).trim();
    else if (line.startsWith('data:')) data.push(line.slice(5).trimStart());
  }
  return { event, data: data.join('\n') };
}
