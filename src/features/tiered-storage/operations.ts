/** The operations of backups, by name. */
import { restoreRecords } from './core/api/restore-records.ts'
import { backupStep } from './core/api/backup.ts'

export const tieredStorage = {
  'restore-records': restoreRecords,
  'backup-step': backupStep,
}
