import { InjectReadModel, type ReadModelHandle } from '@metad/client/read-model';
import { Controller, Get, NotFoundException, Param, Post } from '@nestjs/common';
import { Billing } from './billing.js';
import { Inventory } from './inventory.js';
import { Search } from './search.js';

@Controller('admin/:name')
export class AdminController {
  constructor(
    @InjectReadModel(Inventory) private readonly inventory: ReadModelHandle,
    @InjectReadModel(Billing) private readonly billing: ReadModelHandle,
    @InjectReadModel(Search) private readonly search: ReadModelHandle,
  ) {}

  @Get()
  status(@Param('name') name: string) {
    return this.model(name).status();
  }

  @Post('verify')
  verify(@Param('name') name: string) {
    return this.model(name).verify();
  }

  @Post('rebuild')
  rebuild(@Param('name') name: string) {
    return this.model(name).rebuild();
  }

  @Post('activate')
  activate(@Param('name') name: string) {
    return this.model(name).activate();
  }

  @Post('cancel')
  cancel(@Param('name') name: string) {
    return this.model(name).cancel();
  }

  private model(name: string) {
    if (name === 'inventory' || name === 'billing' || name === 'search') return this[name];
    throw new NotFoundException();
  }
}
