/** What mirrors add to a node. */
import { type NodeFeature } from '../../node/node-feature.ts'
import { mirrorService } from './broker/mirror-service.ts'
import { plaintextMirrors } from './core/plaintext-credentials.ts'
import { OffsetFence } from './broker/offset-fence.ts'
import { decideAlterMirror, decideNoteCopies } from './core/controller/alter.ts'
import { decideSyncMirror } from './core/controller/sync.ts'

const credentials = 'the credentials of a mirror'

export const mirrors: NodeFeature = {
  controller: {
    deciders: {
      'alter-mirror': decideAlterMirror,
      'sync-mirror': decideSyncMirror,
      'note-copies': decideNoteCopies,
    },
  },
  groups: ({ ports }, coordinator) => new OffsetFence(ports.entropy, coordinator),
  broker: mirrorService,
  securityGaps: plaintextMirrors,
  secretRequests: { 'start-mirror': credentials, 'alter-mirror': credentials },
}
