import { InjectReadModel, type ReadModelHandle } from '@metad/client/read-model';
import { Controller, Get, Query, ServiceUnavailableException } from '@nestjs/common';
import { MessagePattern, Payload } from '@nestjs/microservices';
import { ArrayContains } from 'typeorm';
import { Billing } from './billing.js';
import { Inventory, Item, wordsOf } from './inventory.js';

/** The routes for the staff, which cover all customers. */
@Controller()
export class AppController {
  constructor(
    @InjectReadModel(Inventory) private readonly inventory: ReadModelHandle,
    @InjectReadModel(Billing) private readonly billing: ReadModelHandle,
  ) {}

  /** `after` is the position of a write that the result must include. */
  @Get('search')
  async findVolumes(@Query('q') text: string = '', @Query('after') position?: string) {
    if (position) await this.inventory.waitFor(position);
    const where = { words: ArrayContains(wordsOf(text)) };
    const order = { namespace: 'ASC', volume: 'ASC' } as const;
    return this.inventory.repository(Item).find({ where, order, take: 100 });
  }

  @MessagePattern('volumes.search')
  answerSearch(@Payload() { q, after }: { q?: string; after?: string }) {
    return this.findVolumes(q, after);
  }

  /** The readiness probe keeps requests from an instance that is still building a new version. */
  @Get('ready')
  ready() {
    if (!this.inventory.isReady() || !this.billing.isReady())
      throw new ServiceUnavailableException();
  }
}
