/** The names of mirrors that `sluice` exports. */
export {
  type MirrorAdmin,
  type MirrorSelector,
  type NewMirror,
  type PromoteOptions,
} from './client/mirror-admin.ts'
export type { PromotionResult } from './core/promotion-result.ts'
