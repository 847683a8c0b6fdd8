/** Validates changes to the cluster's backup configs. */
import { isUuid } from '../../../../base/id.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { clusterResource } from '../../../../config/effective-config.ts'
import { seriesKey } from '../settings/backup-settings.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { type ConfigRecord } from '../../../../cluster/metadata/core/records/config.ts'

export function rejectBackupConfigs(
  image: MetadataImage,
  records: readonly ConfigRecord[],
): Rejection | undefined {
  const setsSeries = records.some(({ key, value = '' }) => key === seriesKey && value !== '')
  // The first value stays, so that a delayed request from another broker cannot abandon a series.
  const isSet = isUuid(image.configs.get(clusterResource)?.[seriesKey] ?? '')
  if (!setsSeries || !isSet) return undefined
  const message = `${seriesKey} is set by the brokers. To start a new series of restore points, unset it.`
  return reject('INVALID_CONFIG', message)
}
