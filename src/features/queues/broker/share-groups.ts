/** What queues add to the group coordinator: share groups (KIP-932), their heartbeats and their offsets. */
import { type BrokerDeps } from '../../../log/broker/broker-deps.ts'
import { heartbeatBytes } from '../../../log/coordinators/core/group/group-growth.ts'
import { entryBytes } from '../../../log/coordinators/core/state-budget.ts'
import { type GroupAccess, type GroupFeature } from '../../../log/coordinators/group-feature.ts'
import { type GroupShardService } from '../../../log/coordinators/group-shard-service.ts'
import { type Outcome } from '../../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import {
  type ShareGroupHeartbeatRequest,
  type ShareGroupHeartbeatResponse,
} from '../core/api/share-groups.ts'
import { decideShareGroupHeartbeat, shareRules } from '../core/coordinator/share-decisions.ts'
import { ShareOffsets } from './share-offsets.ts'
import { shareStorage } from './share/share-storage.ts'

export function shareGroups(deps: BrokerDeps, coordinator: GroupAccess): GroupFeature {
  const offsets = new ShareOffsets({ ...coordinator, storage: shareStorage(deps) })
  return {
    groupType: shareRules,
    handlers: {
      'share-group-heartbeat': async (request, context) =>
        (await offsets.refuseJoin(request, context)) ??
        coordinator.withShard(
          request.groupId,
          async (shard) =>
            offsets.refuseBusy(request.groupId) ?? heartbeat(coordinator, shard, request, context),
        ),
      'describe-share-offsets': async (request, context) => offsets.describe(request, context),
      'alter-share-offsets': async (request, context) => offsets.alter(request, context),
    },
    addedBytes: {
      'share-group-heartbeat': heartbeatBytes,
      'alter-share-offsets': ({ groupId }, groups) => (groups.has(groupId) ? 0 : entryBytes.offset),
    },
    deleteGroups: async (groupIds, context, remove) => offsets.delete(groupIds, context, remove),
  }
}

async function heartbeat(
  { configOf }: GroupAccess,
  shard: GroupShardService,
  request: ShareGroupHeartbeatRequest,
  context: RequestContext,
): Promise<Outcome<ShareGroupHeartbeatResponse>> {
  const config = configOf(request.groupId)
  const pollMsMax = Math.floor(config['share.session.timeout.ms'] / 3)
  const heartbeatIntervalMs = Math.min(config['share.heartbeat.interval.ms'], pollMsMax)
  const caller = { ...shard.callerOf(context), heartbeatIntervalMs }
  const limited = { ...request, waitMsMax: Math.min(request.waitMsMax ?? 0, pollMsMax) }
  return shard.heartbeats.process(limited, context, (view, followUp) =>
    decideShareGroupHeartbeat(view, followUp ?? request, caller),
  )
}
