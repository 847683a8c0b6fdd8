/** The operations of mirrors, by name. */
import {
  startMirror,
  alterMirror,
  describeMirrors,
  reportMirror,
  syncMirror,
  noteCopies,
} from './core/api/mirrors.ts'

export const mirrors = {
  'start-mirror': startMirror,
  'alter-mirror': alterMirror,
  'describe-mirrors': describeMirrors,
  'report-mirror': reportMirror,
  'sync-mirror': syncMirror,
  'note-copies': noteCopies,
}
