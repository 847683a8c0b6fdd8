/** Handles DescribeProducers. Followers can respond too, because every replica rebuilds producer state from its log. */
import {
  type DescribedProducers,
  type DescribeProducersRequest,
  type DescribeProducersResponse,
} from '../../../core/api/describe-producers.ts'
import { type Outcome } from '../../../core/api/error-code.ts'
import { type BrokerDeps } from '../broker-parts.ts'
import { notHosted } from './not-hosted.ts'

export function describeProducers(
  deps: BrokerDeps,
  { partitions }: DescribeProducersRequest,
): Outcome<DescribeProducersResponse> {
  return {
    ok: true,
    value: { partitions: partitions.map((asked) => describePartition(deps, asked)) },
  }
}

function describePartition(
  deps: BrokerDeps,
  asked: DescribeProducersRequest['partitions'][number],
): DescribedProducers {
  const hosted = deps.partitions.find(asked)
  if (hosted === undefined) return { ...asked, error: notHosted(deps, asked), producers: [] }
  const producers = hosted.producers.describe()
  if (producers !== undefined) return { ...asked, producers }
  const message = `${hosted.topicName}-${asked.partition} is still loading its producer state`
  return { ...asked, error: { code: 'LEADER_NOT_AVAILABLE', message }, producers: [] }
}
