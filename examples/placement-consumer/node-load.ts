import { Injectable } from '@nestjs/common';
import { InjectRepository } from '@nestjs/typeorm';
import { ResourceView, type ResourceRow } from '@metad/client/typeorm';
import type { Repository } from 'typeorm';

/** Counts and lists the resources on a node by querying metad's SQL view of resources. */
@Injectable()
export class NodeLoad {
  constructor(
    @InjectRepository(ResourceView) private readonly resources: Repository<ResourceRow>,
  ) {}

  /** Returns the number of resources of a type on a node. */
  count(node: string, type: string): Promise<number> {
    return this.resources.countBy({ node, type });
  }

  /** Returns the most recently changed resources on a node, newest first. */
  newest(node: string, limit: number): Promise<readonly ResourceRow[]> {
    return this.resources.find({ where: { node }, order: { updatedAt: 'DESC' }, take: limit });
  }
}
