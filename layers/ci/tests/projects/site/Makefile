VERSION := $(shell git describe | cut -c2-)

release:
	mkdir -p release/public/pages release/public/.well-known
	cp start release
	cd release/public && printf '$(VERSION)\nend\n' >index.html && ln -s index.html latest
	cd release/public && for n in $$(seq 3000); do echo "page $$n" >pages/$$n.html; done
	cd release/public && echo contact >.well-known/security.txt && echo hidden >.htaccess
	cd release/public && { echo $(VERSION); seq 6000; echo end; } >slow
