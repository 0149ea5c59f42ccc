package simulation

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	apps "k8s.io/api/apps/v1"
	authorization "k8s.io/api/authorization/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

// RoundTrip is the API server. It opens no socket, so the tests can use synctest's clock.
func (w *Cluster) RoundTrip(request *http.Request) (*http.Response, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := request.Context().Err(); err != nil {
		return nil, err
	}
	var body []byte
	if request.Body != nil {
		body = Must(io.ReadAll(request.Body))
	}
	_, path, _ := strings.Cut(request.URL.Path, "/v1/")
	path = strings.TrimPrefix(path, "namespaces/"+w.Set.Namespace+"/")
	code, object := w.serve(request, append(strings.Split(path, "/"), "", ""), body)
	if request.Method != http.MethodGet && path != "selfsubjectaccessreviews" {
		w.afterWrite()
	}
	if code != http.StatusOK && object == nil {
		reasons := map[int]meta.StatusReason{
			http.StatusNotFound: meta.StatusReasonNotFound, http.StatusConflict: meta.StatusReasonConflict,
			http.StatusForbidden: meta.StatusReasonForbidden,
		}
		object = &meta.Status{
			Status: meta.StatusFailure, Code: int32(code), Reason: reasons[code],
			Message: path + ": " + http.StatusText(code),
		}
	}
	content, _ := object.(string) // A log is not an object.
	if message, isObject := object.(runtime.Object); isObject {
		content = encode(message)
	}
	header := http.Header{"Content-Type": {runtime.ContentTypeProtobuf}}
	return &http.Response{StatusCode: code, Header: header, Body: io.NopCloser(strings.NewReader(content)), Request: request}, nil
}

// serve handles a request for path, which is the resource, the name and the subresource.
func (w *Cluster) serve(request *http.Request, path []string, body []byte) (code int, object any) {
	resource, name := path[0], path[1]
	verb := strings.Replace(strings.ToLower(request.Method), "post", "create", 1)
	if verb == "get" && name == "" {
		verb = "list"
	}
	if w.denies(verb, resource, path[2]) {
		return http.StatusForbidden, nil
	}
	switch request.Method + " " + resource {
	case "POST selfsubjectaccessreviews":
		review := decode(body, &authorization.SelfSubjectAccessReview{})
		asked := review.Spec.ResourceAttributes
		review.Status.Allowed = !w.denies(asked.Verb, asked.Resource, asked.Subresource)
		return http.StatusOK, review
	case "GET statefulsets":
		if name == "" {
			return http.StatusOK, &apps.StatefulSetList{Items: append([]apps.StatefulSet{*w.Set}, w.OtherSets...)}
		}
		return http.StatusOK, w.Set
	case "PATCH statefulsets":
		return w.patchStatefulSet(body)
	case "GET nodes":
		return w.serveNodes(name)
	case "GET events":
		return http.StatusOK, w.listEvents(request.URL.Query().Get("fieldSelector"))
	case "GET persistentvolumes":
		return w.serveVolume(name)
	case "GET controllerrevisions":
		return http.StatusOK, &apps.ControllerRevisionList{Items: w.history}
	case "GET cronjobs":
		return http.StatusOK, &batch.CronJobList{Items: w.CronJobs}
	case "GET jobs":
		return http.StatusOK, &batch.JobList{Items: w.Jobs}
	case "GET configmaps":
		if i := slices.IndexFunc(w.ConfigMaps, func(c core.ConfigMap) bool { return c.Name == name }); i >= 0 {
			return http.StatusOK, &w.ConfigMaps[i]
		}
	case "GET secrets":
		if i := slices.IndexFunc(w.Secrets, func(s core.Secret) bool { return s.Name == name }); i >= 0 {
			return http.StatusOK, &w.Secrets[i]
		}
	case "GET persistentvolumeclaims", "DELETE persistentvolumeclaims":
		return w.serveClaim(request.Method, name, body)
	case "POST pods":
		return http.StatusOK, w.runJobPod(decode(body, &core.Pod{}))
	case "GET pods", "PATCH pods", "DELETE pods":
		if name == "" {
			return http.StatusOK, w.listPods(request.URL.Query().Get("labelSelector"))
		}
		if path[2] == "proxy" {
			return w.serveMetricsPort(name, path[3])
		}
		return w.servePod(request, name, path[2], body)
	}
	return http.StatusNotFound, nil
}

// listPods returns the pods of one Job if the selector names it, and otherwise those that belong to no Job.
func (w *Cluster) listPods(selector string) *core.PodList {
	_, job, _ := strings.Cut(selector, batch.JobNameLabel+"=")
	var list core.PodList
	for _, name := range slices.Sorted(maps.Keys(w.Pods)) {
		if w.Pods[name].Labels[batch.JobNameLabel] == job {
			list.Items = append(list.Items, *w.Pods[name].Pod)
		}
	}
	return &list
}

func (w *Cluster) denies(verb, resource, subresource string) bool {
	return slices.Contains(w.Denied, strings.TrimSuffix(verb+" "+resource+"/"+subresource, "/"))
}

func (w *Cluster) patchStatefulSet(body []byte) (code int, object any) {
	patched, err := Must(jsonpatch.DecodePatch(body)).Apply(Must(json.Marshal(w.Set)))
	if err != nil {
		return http.StatusUnprocessableEntity, nil
	}
	set := decode(patched, &apps.StatefulSet{})
	if !equality.Semantic.DeepEqual(set.Spec, w.Set.Spec) {
		set.Generation++
		w.history = append(w.history, apps.ControllerRevision{
			OwnerReferences: []meta.OwnerReference{{UID: set.UID, Controller: new(true)}},
			Revision:        set.Generation, Data: runtime.RawExtension{Raw: patched},
		})
		w.record("template: %s", podspec.TaskOf(&set.Spec.Template.Spec).Command())
	}
	w.Set = set
	return http.StatusOK, set
}

func (w *Cluster) serveClaim(method, name string, body []byte) (code int, object any) {
	claim := w.Claims[name]
	switch {
	case claim == nil:
		return http.StatusNotFound, nil
	case method == http.MethodGet:
	case *decode(body, &meta.DeleteOptions{}).Preconditions.UID != claim.UID:
		return http.StatusConflict, nil
	default:
		claim.DeletionTimestamp = new(meta.Now())
		w.record("delete PVC %s", name)
	}
	return http.StatusOK, claim
}

func (w *Cluster) servePod(request *http.Request, name, subresource string, body []byte) (code int, object any) {
	p := w.Pods[name]
	switch {
	case p == nil:
		return http.StatusNotFound, nil
	case subresource == "log" && !p.isJob && w.Volumes[name].IsNodeDown:
		return http.StatusInternalServerError, nil
	case subresource == "log":
		return http.StatusOK, p.logs[request.URL.Query().Get("container")]
	case request.Method == http.MethodDelete && p.isJob:
		delete(w.Pods, name)
	case p.isJob && time.Now().Before(w.BackupsAttachAt):
		return http.StatusOK, &core.Pod{ObjectMeta: p.ObjectMeta, Spec: p.Spec}
	case request.Method == http.MethodDelete:
		if *decode(body, &meta.DeleteOptions{}).Preconditions.UID != p.UID {
			return http.StatusConflict, nil
		}
		w.DeletePod(p)
	case request.Method == http.MethodPatch:
		patched := decode(Must(strategicpatch.StrategicMergePatch(Must(json.Marshal(p.Pod)), body, core.Pod{})), &core.Pod{})
		if patched.UID != p.UID {
			return http.StatusConflict, nil
		}
		p.Pod = patched
		if subresource == "" {
			w.record("patch %s", name)
		}
	}
	return http.StatusOK, p.Pod
}

// encode uses protobuf, which is much faster to decode than JSON.
func encode(message runtime.Object) string {
	kinds, _, err := scheme.Scheme.ObjectKinds(message)
	message.GetObjectKind().SetGroupVersionKind(Must(kinds, err)[0])
	var content strings.Builder
	Must(0, protobuf.NewSerializer(scheme.Scheme, scheme.Scheme).Encode(message, &content))
	return content.String()
}

// decode reads JSON or protobuf.
func decode[T runtime.Object](body []byte, into T) T {
	if bytes.HasPrefix(body, []byte("{")) {
		Must(0, json.Unmarshal(body, into))
	} else {
		_, _, err := scheme.Codecs.UniversalDeserializer().Decode(body, nil, into)
		Must(0, err)
	}
	return into
}

// Must returns the value, or panics.
func Must[T any](value T, err error) T {
	if err != nil {
		panic(fmt.Sprint("the fake cluster: ", err))
	}
	return value
}
