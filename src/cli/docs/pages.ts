import { fieldTable } from '../../config/fields.js'
import { schemaText } from '../../config/json-schema.js'
import { rules } from '../../doctor/programs.js'
import { codes } from '../../model/codes.js'
import { commands, sections } from '../table.js'
import { codesPage } from './codes-page.js'
import { commandsPage } from './commands-page.js'
import { eventsPage } from './events-page.js'
import { fieldsPage } from './fields-page.js'
import { rulesPage } from './rules-page.js'

/** Renders the files that scripts/generate-docs writes, by their path in the repository. */
export const generatedFiles = async (): Promise<Record<string, string>> => ({
  'docs/reference/commands.md': commandsPage(commands, sections),
  'docs/reference/codes.md': codesPage(codes),
  'docs/reference/doctor-rules.md': rulesPage(rules),
  'docs/reference/events.md': eventsPage(),
  'docs/reference/fields.md': fieldsPage(fieldTable()),
  'schema/cluster-v1alpha1.json': schemaText(),
})
