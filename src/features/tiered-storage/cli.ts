/** What tiered storage adds to the command line. */
import type { CliFeature } from '../../app/cli/cli-feature.ts'

export const tieredStorage: CliFeature = {
  commands: {
    backup: {
      group: 'copies',
      summary: 'Check and restore the backups in an object store',
      load: async () => import('./cli/backup.ts'),
    },
  },
}
