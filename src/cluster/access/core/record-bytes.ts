/** The size of the records in a request or a response. */
import { type ApiName, type Apis } from '../../../protocol/core/api/apis.ts'
import { type FetchResponse } from '../../../protocol/core/api/fetch.ts'
import { type ProduceRequest } from '../../../protocol/core/api/produce.ts'
import { type RestoreRecordsRequest } from '../../../features/tiered-storage/core/api/restore-records.ts'

export function bytesWritten(api: ApiName, request: Apis[ApiName]['request']): number {
  if (api === 'produce')
    return (request as ProduceRequest).partitions.reduce(
      (sum, { records }) => sum + records.length,
      0,
    )
  return (request as RestoreRecordsRequest).records.reduce((sum, slice) => sum + slice.length, 0)
}

export function bytesRead({ partitions }: FetchResponse): number {
  let bytes = 0
  for (const { records } of partitions) for (const slice of records) bytes += slice.length
  return bytes
}
