/** `/metrics` for the callers that must authenticate. The HTTP listener serves all others without loading any route. */
import { prometheusContentType } from '../../protocol/http/prometheus.ts'
import { type RouteFamily } from '../../protocol/http/routes.ts'
import { type ClusterAccess } from './cluster-access.ts'

export const metricsRoutes: RouteFamily<ClusterAccess> = {
  audience: 'all',
  contentType: 'application/json',
  errorBody: ({ status, code, message }) => ({
    error: { code, message, isRetriable: status === 429 || status === 503 },
  }),
  routes: [
    {
      method: 'GET',
      path: '/metrics',
      handle: async (_, access) => {
        await access.requireOnCluster('describe')
        return { bytes: await access.shared.scrape(), type: prometheusContentType }
      },
    },
  ],
}
