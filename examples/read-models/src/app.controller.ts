import type { KindPutData, MetadClient } from '@metad/client';
import { InjectMetadataClient } from '@metad/client/nest';
import { InjectReadModel, type ReadModelHandle } from '@metad/client/read-model';
import {
  Body,
  Controller,
  Get,
  Param,
  Put,
  Query,
  ServiceUnavailableException,
} from '@nestjs/common';
import { ArrayContains } from 'typeorm';
import { Billing, Charge } from './billing.js';
import { Inventory, Item } from './inventory.js';
import { VolumeKind } from './metad-kinds.js';
import { Keywords, Search, wordsOf } from './search.js';

type Key = { customer: string; name: string };

@Controller()
export class AppController {
  constructor(
    @InjectMetadataClient() private readonly metad: MetadClient,
    @InjectReadModel(Inventory) private readonly inventory: ReadModelHandle,
    @InjectReadModel(Billing) private readonly billing: ReadModelHandle,
    @InjectReadModel(Search) private readonly search: ReadModelHandle,
  ) {}

  /** Answers once the inventory and the search show the write, on every instance. */
  @Put('volumes/:customer/:name')
  async putVolume(@Param() key: Key, @Body() body: KindPutData<typeof VolumeKind>) {
    const { position } = await this.metad.kind(VolumeKind).put({ ...body, ...key });
    await Promise.all([this.inventory.waitFor(position), this.search.waitFor(position)]);
  }

  @Get('inventory/:city')
  listVolumes(@Param('city') city: string) {
    const order = { company: 'ASC', id: 'ASC' } as const;
    return this.inventory.repository(Item).find({ where: { city }, order, take: 100 });
  }

  @Get('bills/:customer/:month')
  getBill(@Param('customer') customer: string, @Param('month') month: string) {
    return this.billing.repository(Charge).findBy({ customer, month });
  }

  @Get('search')
  async findVolumes(@Query('q') text: string = '') {
    const where = { words: ArrayContains(wordsOf(text)) };
    const found = await this.search
      .repository(Keywords)
      .find({ where, order: { volume: 'ASC' }, take: 100 });
    return found.map(({ volume }) => volume);
  }

  /** The readiness probe keeps requests from an instance that is still building a new version. */
  @Get('ready')
  ready() {
    const models = [this.inventory, this.billing, this.search];
    if (!models.every((model) => model.isReady())) throw new ServiceUnavailableException();
  }
}
