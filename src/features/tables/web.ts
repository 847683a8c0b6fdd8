/** What tables add to a node's HTTP port. */
import { type WebFeature } from '../../app/web/web-feature.ts'
import { type tableEndpoints } from './endpoints.ts'

export const tables: WebFeature<keyof typeof tableEndpoints> = {
  loadHandlers: async () => (await import('./web/tables.ts')).tableHandlers,
  families: [{ roots: ['iceberg'], load: async () => (await import('./web/catalog.ts')).catalog }],
}
