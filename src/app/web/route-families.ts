/**
 * The top-level routing table of the HTTP port. Each route family is loaded by the first request for one of its paths.
 */
import { type RouteFamily } from '../../protocol/http/routes.ts'
import { type ClusterAccess } from './cluster-access.ts'

interface FamilyRow {
  /** The first path segments that belong to the family. */
  readonly roots: readonly string[]
  readonly load: () => Promise<RouteFamily<ClusterAccess>>
}

export const families: readonly FamilyRow[] = [
  { roots: ['api'], load: async () => (await import('./api/api.ts')).api },
  {
    roots: ['iceberg'],
    load: async () => (await import('../../features/tables/web/iceberg/routes.ts')).catalog,
  },
  { roots: ['metrics'], load: async () => (await import('./metrics.ts')).metricsRoutes },
  {
    roots: ['debug'],
    load: async () => (await import('../../protocol/http/debug.ts')).debugRoutes,
  },
  {
    roots: [
      'subjects',
      'schemas',
      'config',
      'mode',
      'compatibility',
      'contexts',
      'exporters',
      'dek-registry',
    ],
    load: async () => (await import('../../features/schemas/web/registry/routes.ts')).registry,
  },
]

/** Any other path goes to the console's family, which serves `/` and returns 404 for unknown paths. */
export async function familyOf(path: string): Promise<RouteFamily<ClusterAccess>> {
  const root = path.split('/')[1] ?? ''
  const row = families.find(({ roots }) => roots.includes(root))
  return row === undefined ? (await import('./pages.ts')).pages : row.load()
}
