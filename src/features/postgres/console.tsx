/** What the PostgreSQL connectors add to the console. */
import type { ConsoleFeature } from '../../console/console-feature.ts'
import { Connectors } from './console/connectors.tsx'

export const postgres: ConsoleFeature = {
  pages: [
    {
      name: 'connectors',
      before: 'transactions',
      icon: 'M9 3v5M15 3v5M6 8h12v4a6 6 0 01-12 0zM12 18v3',
      render: () => <Connectors />,
    },
  ],
}
