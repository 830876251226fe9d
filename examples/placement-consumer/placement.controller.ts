import { Controller, Get, Inject, NotFoundException, Param, Put, Query } from '@nestjs/common';
import { NodeLoad } from './node-load.js';
import { PlacementService, type ResourceLocation } from './placement.service.js';

@Controller()
export class PlacementController {
  constructor(
    @Inject(PlacementService) private readonly placement: PlacementService,
    @Inject(NodeLoad) private readonly load: NodeLoad,
  ) {}

  @Get('where/:tenant/:resource')
  async where(
    @Param('tenant') tenant: string,
    @Param('resource') resource: string,
  ): Promise<ResourceLocation> {
    const found = await this.placement.where(tenant, resource);
    if (found === null)
      throw new NotFoundException(`${tenant}/${resource} is not assigned to a node`);
    return found;
  }

  @Get('on/:node')
  on(@Param('node') node: string): readonly string[] {
    return this.placement.on(node);
  }

  @Get('load/:node')
  async count(
    @Param('node') node: string,
    @Query('type') type: string,
  ): Promise<{ resources: number }> {
    return { resources: await this.load.count(node, type) };
  }

  @Put('where/:tenant/:resource')
  async place(
    @Param('tenant') tenant: string,
    @Param('resource') resource: string,
    @Query('node') node: string,
  ): Promise<{ node: string }> {
    return { node: await this.placement.place(tenant, resource, node) };
  }
}
