// The frame of the pages for ACLs, users and quotas.
import { mayWrite } from '../api.js';
import { openDialog } from '../dialog.js';
import { sentence } from '../format.js';
import { heading, notice, tabs } from '../widgets.js';
import { current, href } from '../route.js';

export const securityPages = ['acls', 'users', 'quotas'];

/** Tells whether the console may write and the user may perform an operation on the cluster. */
export const mayOnCluster = (answer, operation) => mayWrite() && Boolean(answer?.rights.includes(operation));

export const securityFrame = (subtitle, action) => [
  heading('Security', subtitle, action),
  tabs('Security', ['ACLs', 'Users', 'Quotas'].map((label) => [label, href(label.toLowerCase()), label.toLowerCase() === current().page])),
];

/** Opens a dialog if the answer to a change says that it may not do what the user expects. */
export function showNotices(title, { notices }) {
  if (notices?.length) openDialog(title, notices.map((line) => notice('warn', sentence(line))));
}
