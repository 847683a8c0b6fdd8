/**
 * Enforces limits on a decoded request from any protocol, before it is authorized or handled: the length of its
 * strings, the number of its expensive entries, and the number of items inside a classic group's opaque bytes.
 */
import { type ApiName, type Apis } from '../../../core/api/apis.ts'
import { type JoinGroupRequest, type SyncGroupRequest } from '../../../core/api/classic-groups.ts'
import { rejectEntries } from '../../../core/api/entry-limits.ts'
import { type Rejection } from '../../../core/api/error-code.ts'
import { rejectStrings } from '../../../core/api/string-check.ts'
import { rejectEmbeddedItems } from '../../../core/coordinator/group/classic/embedded-items.ts'
import {
  consumerAssignment,
  consumerSubscription,
} from '../../../core/wire/schemas/consumer-protocol.ts'
import { type RequestHandler } from '../../ports/request-handler.ts'

export function withRequestLimits(handler: RequestHandler): RequestHandler {
  return {
    handle: (api, request, context) => {
      const rejection =
        rejectEntries(api, request) ?? rejectStrings(api, request) ?? rejectEmbedded(api, request)
      return rejection === undefined
        ? handler.handle(api, request, context)
        : Promise.resolve(rejection)
    },
  }
}

function rejectEmbedded<A extends ApiName>(
  api: A,
  request: Apis[A]['request'],
): Rejection | undefined {
  if (api === 'join-group') {
    const encoded = (request as JoinGroupRequest).protocols.map(({ metadata }) => metadata)
    return rejectEmbeddedItems(consumerSubscription, encoded)
  }
  if (api !== 'sync-group') return undefined
  const encoded = (request as SyncGroupRequest).assignments.map(({ assignment }) => assignment)
  return rejectEmbeddedItems(consumerAssignment, encoded)
}
