/** What tables add to the console. */
import type { ConsoleFeature } from '../../console/console-feature.ts'
import { IcebergTable } from './console/table.tsx'
import { Tables } from './console/tables.tsx'

export const tables: ConsoleFeature = {
  pages: [
    {
      name: 'tables',
      before: 'groups',
      icon: 'M4 5h16v14H4zM4 10h16M4 14.5h16M10 10v9',
      render: (name) => (name === undefined ? <Tables /> : <IcebergTable key={name} name={name} />),
    },
  ],
}
