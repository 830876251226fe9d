import { Injectable } from '@nestjs/common';

type Server = { region: string; sizeGb: number; replicas: number; primary: string | undefined };

/** Stands in for a cloud provider. Both operations can be repeated safely. */
@Injectable()
export class Cloud {
  readonly servers = new Map<string, Server>();

  async provision(database: string, server: Server): Promise<void> {
    if (server.sizeGb > 1_000) throw new Error(`${server.region} has no disk of that size`);
    this.servers.set(database, server);
  }

  async destroy(database: string): Promise<void> {
    this.servers.delete(database);
  }
}
