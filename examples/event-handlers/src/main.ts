import { serve } from '@metad/server';
import { CountsModule } from './counts.module.js';
import { MovesModule } from './moves.module.js';
import { PolicyModule } from './policy.module.js';
import { WelcomeModule } from './welcome.module.js';

await serve({ imports: [MovesModule, WelcomeModule, CountsModule, PolicyModule] });
