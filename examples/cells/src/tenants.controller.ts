import type { KindHandle } from '@metad/client';
import { InjectKind } from '@metad/client/nest';
import { Body, ConflictException, Controller, Param, Post, Put } from '@nestjs/common';
import { CellKind, PlacementKind } from './metad-kinds.js';

@Controller('tenants/:tenant')
export class TenantsController {
  constructor(
    @InjectKind(CellKind) private readonly cells: KindHandle<typeof CellKind>,
    @InjectKind(PlacementKind) private readonly placements: KindHandle<typeof PlacementKind>,
  ) {}

  @Post()
  async place(@Param('tenant') tenant: string, @Body('size') size: number) {
    const [emptiest] = await this.cells.list({ sort: '-free' }, { limit: 1 });
    if (!emptiest) throw new ConflictException('there are no cells');
    await this.placements.put({ tenant, cell: emptiest.id, size }, { expect: { absent: true } });
    return { cell: emptiest.id };
  }

  @Put('cell/:cell')
  async move(@Param('tenant') tenant: string, @Param('cell') cell: string) {
    await this.placements.command('MoveTenant', { tenant, to: cell });
    return { cell };
  }
}
