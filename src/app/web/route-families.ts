/**
 * The top-level routing table of the HTTP port. Each route family is loaded by the first request for one of its paths.
 */
import { type RouteFamily } from '../../protocol/http/routes.ts'
import { type ClusterAccess } from './cluster-access.ts'
import { webFeatures } from '../../features/web.ts'
import { type FamilyRow } from './web-feature.ts'

export const families: readonly FamilyRow[] = [
  { roots: ['api'], load: async () => (await import('./api/api.ts')).api },
  { roots: ['metrics'], load: async () => (await import('./metrics.ts')).metricsRoutes },
  {
    roots: ['debug'],
    load: async () => (await import('../../protocol/http/debug.ts')).debugRoutes,
  },
  ...webFeatures.flatMap((feature) => feature.families ?? []),
]

/** Any other path goes to the console's family, which serves `/` and returns 404 for unknown paths. */
export async function familyOf(path: string): Promise<RouteFamily<ClusterAccess>> {
  const root = path.split('/')[1] ?? ''
  const row = families.find(({ roots }) => roots.includes(root))
  return row === undefined ? (await import('./pages.ts')).pages : row.load()
}
