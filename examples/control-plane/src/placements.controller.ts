import { InjectReadModel, type ReadModelHandle } from '@metad/client/read-model';
import { Controller, Get, Param, Post } from '@nestjs/common';
import { Placement, Placements } from './placements.js';

@Controller('history')
export class PlacementsController {
  constructor(@InjectReadModel(Placements) private readonly placements: ReadModelHandle) {}

  @Get(':tenantId/:name')
  list(@Param('tenantId') tenantId: string, @Param('name') name: string) {
    const where = { workload: `${tenantId}/${name}` };
    return this.placements.repository(Placement).find({ where, order: { since: 'ASC' } });
  }

  @Post('rebuild')
  async rebuild() {
    const { differingRows } = await this.placements.rebuild();
    return { differingRows };
  }
}
