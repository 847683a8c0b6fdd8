/** What mirrors add to the console. */
import type { ConsoleFeature } from '../../console/console-feature.ts'
import { Mirrors } from './console/mirrors.tsx'

export const mirrors: ConsoleFeature = {
  pages: [
    {
      name: 'mirrors',
      before: 'why',
      icon: 'M9 9h11v11H9zM15 5V4H4v11h1',
      render: () => <Mirrors />,
    },
  ],
}
