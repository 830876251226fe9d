import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common';
import { CommandBus, QueryBus } from '@nestjs/cqrs';
import { MetadError, type MetadClient, type RecordCache, type ResourceRecord } from '@metad/client';
import { AssignResource, GetResource } from '@metad/client/cqrs';
import { InjectMetadataClient } from '@metad/client/nest';

/** The node on which a resource runs, and how fresh that information is. */
export interface ResourceLocation {
  readonly node: string;
  /**
   * `cache` if the location came from the local cache, which is at most `staleMs` old. `cluster` if
   * the location was just queried from metad.
   */
  readonly from: 'cache' | 'cluster';
  readonly staleMs: number;
}

const staleMsMax = 30_000;

/**
 * Placement logic for a gateway. It looks up a resource's node from a local cache, which also works
 * while the cluster is unreachable, and moves resources with compare-and-set commands.
 */
@Injectable()
export class PlacementService implements OnModuleInit, OnModuleDestroy {
  private resources!: RecordCache<ResourceRecord>;

  constructor(
    @InjectMetadataClient() private readonly metad: MetadClient,
    @Inject(CommandBus) private readonly commands: CommandBus,
    @Inject(QueryBus) private readonly queries: QueryBus,
  ) {}

  async onModuleInit(): Promise<void> {
    const indexes = { node: (record: ResourceRecord) => record.data.node };
    this.resources = this.metad.cache('resource', { indexes });
    await this.resources.ready();
  }

  async onModuleDestroy(): Promise<void> {
    await this.resources.close();
  }

  /**
   * Returns the resource's node, or null if it is unassigned. Queries the cluster if the cache
   * lacks the resource or is stale.
   */
  async where(tenantId: string, resourceId: string): Promise<ResourceLocation | null> {
    const known = this.resources.get(`${tenantId}/${resourceId}`);
    const staleMs = this.resources.standing().staleMs ?? Number.POSITIVE_INFINITY;
    if (known !== null && staleMs <= staleMsMax) {
      return { node: known.data.node, from: 'cache', staleMs };
    }
    const name = { tenantId, resourceId };
    const found = await this.metad.find('GetResource', name, { consistency: 'linearizable' });
    return found && { node: found.item.data.node, from: 'cluster', staleMs: 0 };
  }

  /** Returns the ids of the resources on a node. */
  on(node: string): readonly string[] {
    return this.resources.by('node', node).map((one) => one.id);
  }

  /**
   * Moves a resource if it is still on the node `from`. Returns false if another caller moved it
   * first. Other failures are thrown, and the call is safe to retry.
   */
  async move(tenantId: string, resourceId: string, from: string, to: string): Promise<boolean> {
    const data = { tenantId, resourceId, node: to };
    try {
      await this.commands.execute(new AssignResource(data, { expect: { node: from } }));
      return true;
    } catch (error) {
      if (error instanceof MetadError && error.code === 'PRECONDITION_FAILED') return false;
      throw error;
    }
  }

  /**
   * Assigns a resource to a node unless the resource is already assigned. Returns the node that the
   * resource is on afterwards.
   */
  async place(tenantId: string, resourceId: string, node: string): Promise<string> {
    const data = { tenantId, resourceId, node };
    try {
      await this.commands.execute(new AssignResource(data, { expect: { absent: true } }));
      return node;
    } catch (error) {
      if (!(error instanceof MetadError) || error.code !== 'PRECONDITION_FAILED') throw error;
      const { item } = await this.queries.execute(new GetResource({ tenantId, resourceId }));
      return item.data.node;
    }
  }
}
