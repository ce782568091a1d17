// The console's entry point. state.js has the state, and this file draws the page from it.

import { ignoreRepeats } from "/live/confirm.js";
import { followConnection } from "/live/connection.js";
import { drawLogin, startLogin } from "/live/login.js";
import { startNavigation } from "/live/navigation.js";
import { drawNotice } from "/live/notice.js";
import { dropUnusedQueries } from "/live/query.js";
import { startSession } from "/live/session.js";
import { renderWith, setState } from "/live/state.js";
import { drawStatus } from "/live/status.js";
import { drawTabs, startTabs } from "/live/tabs.js";
import { followWrite } from "/live/writes.js";

renderWith(() => {
	if (document.body.hidden) return; // the page is loading itself again
	followWrite();
	drawStatus();
	drawLogin();
	drawNotice();
	drawTabs();
	dropUnusedQueries();
});
ignoreRepeats();
startSession();
startNavigation();
startLogin();
startTabs();
followConnection();

// Results grow old, and queries become due, even if no response arrives.
setInterval(() => document.hidden || setState(), 1000);
addEventListener("visibilitychange", () => setState());
