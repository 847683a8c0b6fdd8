/** What tiered storage and backups add to the console. */
import type { ConsoleFeature } from '../../console/console-feature.ts'
import { TieredStorage } from './console/storage.tsx'

export const tieredStorage: ConsoleFeature = {
  pages: [
    {
      name: 'storage',
      label: 'Tiered storage',
      before: 'why',
      icon: 'M7 19a4.5 4.5 0 01-1-8.9 6 6 0 0111.8 0A4.5 4.5 0 0117 19z',
      render: () => <TieredStorage />,
    },
  ],
}
