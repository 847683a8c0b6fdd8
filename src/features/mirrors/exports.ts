/** The names of mirrors that `sluice` exports. */
// Includes the members that `sdk.ts` adds in the package's declarations.
export type {} from './sdk.ts'
export {
  type MirrorAdmin,
  type MirrorSelector,
  type NewMirror,
  type PromoteOptions,
} from './client/mirror-admin.ts'
export type { PromotionResult } from './core/promotion-result.ts'
