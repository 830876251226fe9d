import { once } from 'node:events';
import { createServer, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';

/** An HTTP proxy to a node, which can delay or lose a reply after the node has done the work. */
export class ReplyProxy {
  /** Decides about the reply to each request. If it returns `lose`, the connection is closed instead. */
  onReply: (path: string) => unknown = () => 'pass';
  private readonly server: Server;

  private constructor(target: string) {
    this.server = createServer((incoming, outgoing) => {
      const { method, headers, url: path = '' } = incoming;
      const forwarded = request(`${target}${path}`, { method, headers, agent: false }, (reply) => {
        void Promise.resolve(this.onReply(path)).then((decision) =>
          decision === 'lose'
            ? outgoing.destroy()
            : reply.pipe(outgoing.writeHead(reply.statusCode, reply.headers)),
        );
      });
      forwarded.on('error', () => outgoing.destroy());
      outgoing.on('close', () => forwarded.destroy());
      incoming.pipe(forwarded);
    });
  }

  static async open(target: string): Promise<ReplyProxy> {
    const proxy = new ReplyProxy(target);
    await once(proxy.server.listen(0, '127.0.0.1'), 'listening');
    return proxy;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  close(): void {
    this.server.close();
    this.server.closeAllConnections();
  }
}
