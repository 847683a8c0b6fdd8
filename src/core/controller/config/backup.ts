/** Validates changes to the cluster's backup configs, and finds those that are set. */
import { isUuid } from '../../../base/id.ts'
import { reject, type Rejection } from '../../api/error-code.ts'
import { clusterResource } from '../../config/effective-config.ts'
import { backupLevel, seriesKey } from '../../config/settings/backup-settings.ts'
import { requireLevel } from '../../metadata/features.ts'
import { type MetadataImage } from '../../metadata/image/image.ts'
import { type ConfigRecord } from '../../metadata/records/config.ts'

export function rejectBackupConfigs(
  image: MetadataImage,
  records: readonly ConfigRecord[],
): Rejection | undefined {
  for (const { key, value = '' } of records) {
    if (!needsBackupLevel(key, value)) continue
    const rejection = requireLevel(image, backupLevel, key) ?? rejectNewSeries(image, key)
    if (rejection !== undefined) return rejection
  }
  return undefined
}

/** Brokers set `backup.series.id` before the first restore point, so this also detects backups that node files enable. */
export function usesRestorePoints({ configs }: MetadataImage): boolean {
  const values = Object.entries(configs.get(clusterResource) ?? {})
  return values.some(([key, value]) => needsBackupLevel(key, value))
}

function needsBackupLevel(key: string, value: string): boolean {
  return key.startsWith('backup.') && value !== ''
}

function rejectNewSeries(image: MetadataImage, key: string): Rejection | undefined {
  // The first value stays, so that a delayed request from another broker cannot abandon a series.
  const isSet = isUuid(image.configs.get(clusterResource)?.[seriesKey] ?? '')
  if (key !== seriesKey || !isSet) return undefined
  const message = `${seriesKey} is set by the brokers. To start a new series of restore points, unset it.`
  return reject('INVALID_CONFIG', message)
}
