/** What mirrors add to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'
import { mirrorService } from './broker/mirror-service.ts'
import { plaintextMirrors } from './core/plaintext-credentials.ts'

export const mirrors: NodeFeature = {
  broker: mirrorService,
  securityGaps: plaintextMirrors,
}
