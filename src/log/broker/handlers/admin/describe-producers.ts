/** Handles DescribeProducers. Followers can respond too, because every replica rebuilds producer state from its log. */
import {
  type DescribedProducers,
  type DescribeProducersRequest,
  type DescribeProducersResponse,
} from '../../../../protocol/core/api/describe-producers.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { type BrokerDeps } from '../../broker-deps.ts'
import { notHosted } from '../not-hosted.ts'

export function describeProducers(
  deps: BrokerDeps,
  { partitions }: DescribeProducersRequest,
): Outcome<DescribeProducersResponse> {
  return {
    ok: true,
    value: { partitions: partitions.map((entry) => describePartition(deps, entry)) },
  }
}

function describePartition(
  deps: BrokerDeps,
  entry: DescribeProducersRequest['partitions'][number],
): DescribedProducers {
  const hosted = deps.partitions.find(entry)
  if (hosted === undefined) return { ...entry, error: notHosted(deps, entry), producers: [] }
  const producers = hosted.producers.describe()
  if (producers !== undefined) return { ...entry, producers }
  const message = `${hosted.topicName}-${entry.partition} is still loading its producer state`
  return { ...entry, error: { code: 'LEADER_NOT_AVAILABLE', message }, producers: [] }
}
