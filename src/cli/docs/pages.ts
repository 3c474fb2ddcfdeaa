import { fieldTable } from '../../config/fields.js'
import { schemaText } from '../../config/json-schema.js'
import { rules } from '../../doctor/analyzers.js'
import { codes } from '../../model/codes.js'
import { commands, sections } from '../table.js'
import { renderCodesPage } from './codes-page.js'
import { renderCommandsPage } from './commands-page.js'
import { renderEventsPage } from './events-page.js'
import { renderFieldsPage } from './fields-page.js'
import { renderLimitsPage } from './limits-page.js'
import { renderRulesPage } from './rules-page.js'

/** Renders the files that scripts/generate-docs writes, by their path in the repository. */
export const renderGeneratedDocs = async (): Promise<Record<string, string>> => ({
  'docs/reference/commands.md': renderCommandsPage(commands, sections),
  'docs/reference/codes.md': renderCodesPage(codes),
  'docs/reference/doctor-rules.md': renderRulesPage(rules),
  'docs/reference/input-limits.md': renderLimitsPage(),
  'docs/reference/events.md': renderEventsPage(),
  'docs/reference/fields.md': renderFieldsPage(fieldTable()),
  'schema/cluster-v1alpha1.json': schemaText(),
})
