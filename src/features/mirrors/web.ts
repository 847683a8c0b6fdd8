/** What mirrors add to a node's HTTP port. */
import { type WebFeature } from '../../app/web/web-feature.ts'
import { type mirrorEndpoints } from './endpoints.ts'

export const mirrors: WebFeature<keyof typeof mirrorEndpoints> = {
  loadHandlers: async () => (await import('./web/mirrors.ts')).mirrorHandlers,
}
