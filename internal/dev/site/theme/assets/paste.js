// The theme searches only when a key is released, so a query that is pasted by mouse or by touch would find nothing.
document.querySelector("[data-md-component=search-query]").addEventListener("input", (event) => {
	event.target.dispatchEvent(new KeyboardEvent("keyup"));
});
