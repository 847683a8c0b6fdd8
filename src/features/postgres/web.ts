/** What the PostgreSQL connectors add to a node's HTTP port. */
import { type WebFeature } from '../../app/web/web-feature.ts'
import { type connectorEndpoints } from './endpoints.ts'

export const postgres: WebFeature<keyof typeof connectorEndpoints> = {
  loadHandlers: async () => (await import('./web/connectors.ts')).connectorHandlers,
  check: async (access, timeoutMs) => {
    const { checkConnectors } = await import('./admin/check-connectors.ts')
    return checkConnectors(access.client(), timeoutMs)
  },
}
