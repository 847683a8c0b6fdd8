/** Runs mirroring on a broker. It adapts the broker's components to `MirrorDeps`, and keeps clients from writing to mirror topics. */
import { rejectMirrorWrite } from '../../../cluster/metadata/core/image/read-only.ts'
import { type ServiceDeps } from '../../../log/broker/broker-feature.ts'
import { type BrokerService } from '../../../log/broker/broker-services.ts'
import { forward } from '../../../log/broker/handlers/forward.ts'
import { type WritePolicySource } from '../../../log/partitions/write-policies.ts'
import { mirrorHealth } from '../core/health.ts'
import { MirrorManager } from './mirror-manager.ts'
import { OffsetFence } from './offset-fence.ts'

export function mirrorService(deps: ServiceDeps): BrokerService {
  const { background, groups, metadata, peerConnections } = deps
  const { signal } = background
  const mirrors = new MirrorManager({
    ...deps,
    fenceOffsets: async (sourceId, deadlineAtMs) =>
      groups.find(OffsetFence).advance(sourceId, deadlineAtMs),
    applied: deps.replicas.applied,
    callController: async (api, request, deadlineAtMs) =>
      forward(deps, api, request, { deadlineAtMs, signal }),
    callBroker: async (to, call, timeoutMs) =>
      peerConnections.request(to, call, { timeoutMs, signal }),
  })
  return {
    start: () => {
      background.spawn('mirrors', async (closing) => mirrors.run(closing))
    },
    handlers: {
      'start-mirror': async ({ settings }, context) => mirrors.start(settings, context),
      'describe-mirrors': async ({ findsTorn }, context) => mirrors.describe(findsTorn, context),
      'report-mirror': async (request, context) => mirrors.report(request, context),
    },
    writePolicies: [mirrorTopic],
    health: () => ({
      duties: [mirrorHealth(metadata.current(), mirrors.healthState())].filter(
        (duty) => duty !== undefined,
      ),
    }),
    metrics: () => mirrors.metrics(),
  }
}

const mirrorTopic: WritePolicySource = ({ topicId }, image) => {
  const readOnly = rejectMirrorWrite(image, topicId)
  return readOnly && { readOnly }
}
