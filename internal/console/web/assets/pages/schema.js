import { url } from '../api.js';
import { h } from '../dom.js';
import { muted } from '../format.js';
import { update } from '../route.js';
import { plainTable, text } from '../table.js';
import { button, download, heading, link, section, select, tile, tiles } from '../widgets.js';
import { schemaButton } from './schema-form.js';
import { formatName } from './schemas.js';

const maxLines = 5000;
const extensions = { AVRO: 'avsc', PROTOBUF: 'proto', JSON: 'json' };
const tones = { '+': 'good', '-': 'bad', '@': 'plain' };

export const sources = ({ name, version, from }) => ({ subject: url('schema', { name, version, from }) });
export const intervals = { subject: 15_000 };

const referenceColumns = [
  text('Name', 'name'),
  text('Subject', 'subject', (name, r) => link('schema', { name, version: r.version }, name)),
  text('Version', 'version'),
];

export function view(data, params) {
  if (!data.subject) return heading(params.name);
  const { shown, versions, from, diff, compatibility } = data.subject;
  const choices = versions.toReversed().map((v) => [v, v]);
  const save = () => download(`${params.name}-${shown.version}.${extensions[shown.schemaType]}`, shown.schema + '\n');
  return [
    heading(params.name, `Version ${shown.version}`, schemaButton('New version', shown), button('Download', save)),
    tiles(tile('Format', formatName(shown.schemaType)), tile('Schema ID', shown.id), tile('Versions', versions.length),
      tile('Compatibility', compatibility.toLowerCase().replace('_', ', '))),
    h('div.row.tools',
      select('Version', 'version', choices, String(shown.version), (e) => update({ version: e.target.value, from: null })),
      versions.length > 1 && select('Compare with', 'from', [...(from ? [] : [['', 'None']]), ...choices.filter(([v]) => v !== shown.version)],
        String(from || ''), (e) => update({ from: e.target.value }))),
    from > 0 && section(`Changes from version ${from}`, diff.length ? lines(diff, diffLine) : h('p.card.empty', 'The texts are the same.')),
    shown.references && section('References', plainTable(referenceColumns, shown.references)),
    section('Schema', lines(shown.schema.split('\n'), (line) => line + '\n')),
  ];
}

// Tabs become spaces, because only the text of a pre element itself keeps them.
const diffLine = (line) => (tones[line[0]] ? h(`span.change.${tones[line[0]]}`, line.replaceAll('\t', '  ')) : line + '\n');

function lines(all, show) {
  return [h('pre.card.schema', { tabindex: 0 }, all.slice(0, maxLines).map(show)), all.length > maxLines && muted('Only the beginning is shown.')];
}
