/** What schemas add to the command line. */
import type { CliFeature } from '../../app/cli/cli-feature.ts'

export const schemas: CliFeature = {
  commands: {
    schema: {
      group: 'pipelines',
      summary: 'Manage the schema registry',
      load: async () => import('./cli/schema.ts'),
    },
  },
}
