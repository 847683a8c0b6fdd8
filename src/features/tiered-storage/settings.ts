/** The settings of tiered storage and backups, and the rules that apply to them. */
import { type ValuesOf } from '../../config/define.ts'
import { restoreKey } from '../../config/record-origins.ts'
import { type SettingRules } from '../../config/setting-rules.ts'
import {
  backupSettings,
  clusterRestoreKey,
  encryptionKeyLengthMin,
  seriesKey,
} from './core/settings/backup-settings.ts'
import {
  deletedTopicPrefix,
  markerSettings,
  remoteSettings,
  remoteTopicSettings,
} from './core/settings/remote-settings.ts'

export const nodeSettings = { ...remoteSettings, ...backupSettings } as const

export const topicSettings = remoteTopicSettings

type Values = ValuesOf<typeof nodeSettings> & { readonly 'process.roles': readonly string[] }

export const rules: SettingRules<Values> = {
  clusterWideKeys: ['remote.log.storage.required', ...Object.keys(backupSettings)],
  stateKeys: ['remote.log.storage.required', seriesKey, clusterRestoreKey, restoreKey],
  markers: markerSettings,
  retention: {
    'remote.storage.enable': { type: 'switch' },
    'backup.retention.ms': { type: 'copies', markerPrefix: seriesKey },
    'remote.log.keep.after.delete.ms': { type: 'copies', markerPrefix: deletedTopicPrefix },
  },
  sizes: {
    'remote.log.cache.bytes': (values, { scale }) => values['remote.log.cache.bytes'] * scale,
  },
  prerequisites: {
    'remote.log.storage.endpoint': {
      name: 'an s3:// URL in remote.log.storage.url or iceberg.warehouse.url',
      isMet: (values) =>
        Object.entries(values).some(
          ([key, url]) => key.endsWith('.url') && String(url).startsWith('s3:'),
        ),
    },
  },
  warnings: (values) => [...encryptionKeyWarnings(values), ...missingStoreWarnings(values)],
}

// @warning advice: `backup.encryption.key` is short.
/** A short key does not stop the node, because its restore points still have the records. */
function encryptionKeyWarnings({ 'backup.encryption.key': key }: Values): readonly string[] {
  if (key === '' || key.length >= encryptionKeyLengthMin) return []
  return [
    `Setting backup.encryption.key is ignored, because it has fewer than ${encryptionKeyLengthMin} characters: restore points omit the credentials of users.`,
  ]
}

// @warning advice: `backup.topics` is set without an object store, so backups fail and `doctor` reports it.
/** Not an error, because the broker serves clients, and its health report shows the failing backups. */
function missingStoreWarnings(settings: Values): readonly string[] {
  const isBroker = settings['process.roles'].includes('broker')
  return isBroker && settings['backup.topics'] !== '' && settings['remote.log.storage.url'] === ''
    ? [
        'Setting backup.topics needs an object store. Set remote.log.storage.url, or remove backup.topics.',
      ]
    : []
}
